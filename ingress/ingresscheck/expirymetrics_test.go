package ingresscheck

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
)

const expiryPage = `# TYPE envoy_cluster_ssl_certificate_expiration_unix_time_seconds gauge
envoy_cluster_ssl_certificate_expiration_unix_time_seconds{envoy_tls_certificate="svid",envoy_cluster_name="federator"} 1
envoy_listener_ssl_certificate_expiration_unix_time_seconds{envoy_tls_certificate="keypair/shop/www",envoy_listener_address="port-443"} 3
envoy_listener_ssl_certificate_expiration_unix_time_seconds{envoy_tls_certificate="keypair/shop/www",envoy_listener_address="port-8443"} 2
envoy_listener_ssl_certificate_expiration_unix_time_seconds{envoy_tls_certificate="keypair/shop/removed",envoy_listener_address="port-443"} 4
envoy_listener_ssl_certificate_my_shop_com_expiration_unix_time_seconds{envoy_tls_certificate="keypair/shop/www",envoy_listener_address="port-443"} 5
`

func certificateFiles(names ...string) (all []ingress.Certificate) {
	for _, name := range names {
		all = append(all, ingress.Certificate{Secret: traffic.Name{Namespace: "shop", Name: name}, InFiles: true})
	}
	return all
}

func TestTheExpiriesOfAGatewaysCertificatesAreReadFromEnvoysMetrics(t *testing.T) {
	of := certificateFiles("www", "www.my-shop.com", "missing")
	got, err := parseExpiries(strings.NewReader(expiryPage), of)
	want := map[ingress.Certificate]time.Time{of[0]: time.Unix(2, 0), of[1]: time.Unix(5, 0)}
	if err != nil || !maps.EqualFunc(got, want, time.Time.Equal) {
		t.Errorf("expected %v, found %v, %v", want, got, err)
	}
}

func FuzzParseExpiries(f *testing.F) {
	f.Add(expiryPage)
	f.Add(strings.ReplaceAll(expiryPage, "} 5", "} 999999999999999"))
	f.Fuzz(func(t *testing.T, page string) {
		expiries, _ := parseExpiries(strings.NewReader(page), certificateFiles("www", "www.my-shop.com"))
		for _, at := range expiries {
			if _, err := json.Marshal(Expiring{At: at}); err != nil {
				t.Error(err)
			}
		}
	})
}
