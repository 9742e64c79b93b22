package bundle

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

// endpoint serves a bundle, with a certificate of the web unless it is given another.
func endpoint(t *testing.T, certificates ...tls.Certificate) *httptest.Server {
	mux := http.NewServeMux()
	s := httptest.NewUnstartedServer(mux)
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(must.Get(sample(3).MarshalJSON())) })
	mux.HandleFunc("/huge", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 2*MaxDocument)) })
	mux.Handle("/moved", http.RedirectHandler("/", http.StatusTemporaryRedirect))
	mux.Handle("/loop", http.RedirectHandler("/loop", http.StatusTemporaryRedirect))
	mux.Handle("/plain", http.RedirectHandler("http://"+s.Listener.Addr().String(), http.StatusTemporaryRedirect))
	s.TLS, s.Config.ErrorLog = &tls.Config{Certificates: certificates}, log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

func TestAnEndpointIsProvenByItsProfile(t *testing.T) {
	root := must.Get(identity.NewRoot("partner.example", time.Now()))
	ca := must.Get(root.TestCA(time.Now()))
	key := must.Get(identity.NewKey())
	web, spiffe := endpoint(t), endpoint(t, tls.Certificate{Certificate: must.Get(ca.SignBundleEndpoint(key.Public(), time.Now()))[:2], PrivateKey: key})
	webRoots := [][]byte{web.Certificate().Raw}
	known := map[string]Bundle{"partner.example": {Roots: []*x509.Certificate{root.Certificate}}, "other.example": sample(1)}
	for _, c := range []struct {
		Endpoint
		want string
	}{
		{Endpoint{URL: web.URL, WebRoots: webRoots}, "3 <nil>"},
		{Endpoint{URL: web.URL + "/moved", WebRoots: webRoots}, "3 <nil>"},
		{Endpoint{URL: spiffe.URL, ID: "spiffe://partner.example/bundle-endpoint"}, "3 <nil>"},
		{Endpoint{URL: web.URL}, "certificate"},
		{Endpoint{URL: spiffe.URL, WebRoots: [][]byte{root.Certificate.Raw}}, "IP SANs"},
		{Endpoint{URL: web.URL, ID: "spiffe://partner.example/bundle-endpoint"}, "URI SAN"},
		{Endpoint{URL: spiffe.URL, ID: "spiffe://partner.example/other"}, "unexpected ID"},
		{Endpoint{URL: spiffe.URL, ID: "spiffe://other.example/bundle-endpoint"}, "no X.509 bundle"},
		{Endpoint{URL: spiffe.URL, ID: "spiffe://unknown.example/bundle-endpoint"}, "expected a bundle of unknown.example"},
		{Endpoint{URL: web.URL + "/plain", WebRoots: webRoots}, "expected a URL"},
		{Endpoint{URL: web.URL + "/loop", WebRoots: webRoots}, "redirects"},
		{Endpoint{URL: web.URL + "/huge", WebRoots: webRoots}, "at most"},
		{Endpoint{URL: web.URL + "/none", WebRoots: webRoots}, "404"},
		{Endpoint{URL: strings.Replace(web.URL, "//", "//jo:secret@", 1), WebRoots: webRoots}, "without a user"},
	} {
		b, err := c.Fetch(t.Context(), known)
		if got := fmt.Sprint(b.Sequence, " ", err); !strings.Contains(got, c.want) || strings.Contains(got, "secret") {
			t.Errorf("%s %s: expected %q, found %q", c.URL, c.ID, c.want, got)
		}
	}
}
