package kinds_test

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/replica/builtin"
)

func TestExternalServicesAreReadFromFiles(t *testing.T) {
	load := func(spec string) *kinds.Loader {
		l := &kinds.Loader{Kinds: builtin.Kinds()}
		l.Load("f", []byte(header("ExternalService", "name: a, namespace: shop")+"spec: {hosts: [a.example], "+spec+"}"), nil)
		return l
	}
	server := httptest.NewTLSServer(nil)
	server.Close()
	ca := strings.Repeat(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})), 2)
	l := load(fmt.Sprintf("ports: [{port: 80, protocol: HTTP, tls: {caCertificates: %q}}], timeouts: {request: 1s, connect: 2s}", ca))
	if len(l.Objects) != 1 {
		t.Fatal(l.Errors)
	}
	var spec external.Spec
	if err := json.Unmarshal(l.Objects[0].Spec, &spec); err != nil || spec.Ports[0].TLS.CACertificates != ca || spec.Timeouts.Request == nil {
		t.Errorf("got %s: %v", l.Objects[0].Spec, err)
	}
	if row, err := l.Objects[0].Kind.Row(l.Objects[0].Spec); fmt.Sprint(row) != "[a.example 80/HTTP->443/TLS]" || l.Objects[0].Kind.Protocol != 14 {
		t.Errorf("got the row %v and protocol %d: %v", row, l.Objects[0].Kind.Protocol, err)
	}
	for spec, want := range map[string]string{
		"ports: [{port: 80, protocol: HTTP, tls: }]":                   "tls",
		"ports: [{port: 80, protocol: UDP}]":                           "externalservice/shop/a: ports[0].protocol: expected HTTP, TLS or TCP",
		"ports: [{port: 443, protocol: TLS}], timeouts: {request: 1s}": "has no effect, because no port has the protocol HTTP",
	} {
		if l := load(spec); !strings.Contains(fmt.Sprint(l.Errors, l.Warnings), want) {
			t.Errorf("%s: got %v and %v, want %q", spec, l.Errors, l.Warnings, want)
		}
	}
}
