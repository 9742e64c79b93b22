package file

import (
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

// certificate returns the PEM of a certificate.
func certificate(t testing.TB) []byte {
	t.Helper()
	s := httptest.NewTLSServer(http.NotFoundHandler())
	defer s.Close()
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
}

func checked(check string) []byte {
	return []byte("services: [{name: shop/a, ports: [{port: 443}], check: {" + check + "}}]\n")
}

func TestChecksWithDetails(t *testing.T) {
	ca := certificate(t)
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("secret")})
	files := map[string][]byte{
		"ca.pem": []byte("# of the shop\n" + string(key) + string(ca)), "key.pem": key, "text": []byte("none"),
		"all.pem": []byte(strings.Repeat(string(ca), 100)), "broken.pem": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("x")}),
	}
	read := func(path string) ([]byte, error) {
		if data, ok := files[path]; ok {
			return data, nil
		}
		return nil, errors.New("not there")
	}
	for check, want := range map[string]struct {
		asks   catalog.CheckKind
		detail catalog.CheckDetail
	}{
		"https: {}": {"http", catalog.CheckDetail{TLS: true}},
		"https: ":   {"http", catalog.CheckDetail{TLS: true}},
		"https: {path: /x, serverName: shop.example, caFile: ca.pem, status: 200, headers: {X-B: 2, Accept: text/plain}}": {"http", catalog.CheckDetail{TLS: true, ServerName: "shop.example", CA: string(ca), Status: "200", Headers: "Accept: text/plain\nX-B: 2\n"}},
		"https: {skipVerify: true}":              {"http", catalog.CheckDetail{TLS: true, SkipVerify: true}},
		"http: {status: '200-299,401'}":          {"http", catalog.CheckDetail{Status: "200-299,401"}},
		"tcp: {tls: true, serverName: 10.0.0.1}": {"tcp", catalog.CheckDetail{TLS: true, ServerName: "10.0.0.1"}},
		"grpc: {tls: true, service: a}":          {"grpc", catalog.CheckDetail{TLS: true}},
		"http: {path: /x}":                       {"http", catalog.CheckDetail{}},
		"tcp: {tls: false}":                      {"tcp", catalog.CheckDetail{}},
	} {
		s, err := ParseWith(checked(check), "c", read)
		if err != nil {
			t.Errorf("%s: %v", check, err)
			continue
		}
		got := s.Sets[0].Check
		if want.detail != (catalog.CheckDetail{}) {
			want.detail.Kind = want.asks
			if got.Kind != catalog.CheckTCP {
				t.Errorf("%s: older builds see a check by %s and cannot make it", check, got.Kind)
			}
		}
		if got.Asks() != want.asks || got.Detail != want.detail {
			t.Errorf("%s: got %+v, want %+v", check, got, want)
		}
	}
	for check, want := range map[string]string{
		"https: {}, http: {}":                       "both http and https",
		"http: {serverName: a}":                     "unknown field",
		"tcp: {serverName: a}":                      `add "tls: true"`,
		"tcp: {tls: true, serverName: 'a:443'}":     "without a port",
		"https: {caFile: ca.pem, skipVerify: true}": "expected one of them",
		"https: {caFile: gone.pem}":                 `caFile "gone.pem": not there`,
		"https: {caFile: key.pem}":                  "-----BEGIN CERTIFICATE-----",
		"https: {caFile: text}":                     "-----BEGIN CERTIFICATE-----",
		"https: {caFile: broken.pem}":               "cannot be read",
		"https: {caFile: all.pem}":                  "omit caFile",
		"https: {status: ok}":                       `expected HTTP statuses from 100 to 599, such as 200 or 200-299,401, found "ok"`,
		"https: {status: 299-200}":                  "expected HTTP statuses",
		"https: {headers: {Host: a}}":               "set the Host header with the field",
		"https: {headers: {'a b': c}}":              "the name of an HTTP header",
		`https: {headers: {a: "b\r\nc: d"}}`:        "on one line",
		"https: {headers: [a]}":                     "key: value pairs",
	} {
		if _, err := ParseWith(checked(check), "c", read); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", check, err, want)
		}
	}
}

func TestAChangeOfANamedFileIsSeen(t *testing.T) {
	dir := t.TempDir()
	path, ca := filepath.Join(dir, "services.yaml"), filepath.Join(dir, "ca.pem")
	replace(t, path, checked("https: {caFile: ca.pem}"))
	next := run(t, path)
	if u := next(); u.Err == nil || !strings.Contains(u.Err.Error(), `caFile "ca.pem"`) {
		t.Fatalf("expected to be told that the file is not there, found %+v", u)
	}
	for range 2 {
		want := certificate(t)
		replace(t, ca, want)
		if u := next(); u.Err != nil || u.Sets[0].Check.Detail.CA != string(want) {
			t.Fatalf("expected the certificate that is there now, found %+v", u)
		}
		if err := os.Remove(ca); err != nil {
			t.Fatal(err)
		}
		if u := next(); u.Err == nil {
			t.Fatalf("expected to be told that it is gone, found %+v", u)
		}
	}
}
