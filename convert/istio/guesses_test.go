package istio

import (
	"strings"
	"testing"

	"github.com/federator/federator/test/support/must"
)

func TestConvertWarnsOfGuessesThatMayAllowMore(t *testing.T) {
	const (
		policy = "{apiVersion: security.istio.io/v1, kind: AuthorizationPolicy, metadata: {name: none}, spec: {}}\n---\n"
		entry  = "{apiVersion: networking.istio.io/v1, kind: ServiceEntry, metadata: {name: api}, " +
			"spec: {hosts: [api.example], ports: [{number: 443, protocol: TLS}]}}\n---\n"
		operator = "{apiVersion: install.istio.io/v1alpha1, kind: IstioOperator, spec: {}}"
	)
	for _, c := range []struct{ input, namespace, want string }{
		{policy, "shop", "rootNamespace"},
		{entry, "shop", "outboundTrafficPolicy"},
		{policy + defaultMesh, "", "pass --namespace"},
		{policy + defaultMesh, "shop", ""},
		{policy + operator, "shop", ""},
		{entry + defaultMesh, "", ""},
	} {
		result := must.Get(Convert([]File{{"in.yaml", []byte(c.input)}}, Options{Namespace: c.namespace}))
		if hasWarning(result) != (c.want != "") || !strings.Contains(transcript(result), c.want) {
			t.Errorf("expected a warning only with %q, found %v for:\n%s", c.want, result.Remarks, c.input)
		}
	}
}
