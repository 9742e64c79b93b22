package probe

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

func TestTheAddressOfAHostNameIsCheckedUnderThatName(t *testing.T) {
	seen := make(chan string, 1)
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { seen <- r.TLS.ServerName + " " + r.Host }))
	defer server.Close()
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	certificate := server.Certificate() // for example.com
	for host, want := range map[string]string{"": fmt.Sprint("example.com example.com:", at.Port()), "www.example.com": "www.example.com www.example.com"} {
		check := &catalog.Check{Host: host, Timeout: time.Minute}
		ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})
		check.Ask(catalog.CheckHTTP, catalog.CheckDetail{TLS: true, CA: string(ca)})
		targets := Targets(&catalog.EndpointSet{
			Ports:     []catalog.Port{{Protocol: catalog.TCP, Number: at.Port()}},
			Check:     check,
			Endpoints: []catalog.Endpoint{{ID: at.Addr().String() + "@example.com", Address: at.Addr()}},
		})
		if err := NewChecker().Once(t.Context(), targets[0]); err != nil {
			t.Fatal(err)
		}
		if got := <-seen; got != want {
			t.Errorf("the server saw %q, want %q", got, want)
		}
	}
}
