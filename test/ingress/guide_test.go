//go:build e2e

package ingress

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/manual"
)

// TestTheGuide follows docs/ingress/machines.md with an agent, on ports that need no privilege.
func TestTheGuide(t *testing.T) {
	t.Parallel()
	page := manual.Page(t, "../../docs/ingress/machines.md")
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(page, -1)
	if len(examples) != 2 || !strings.Contains(page, "envoy -c envoy.yaml "+strings.Join(envoyprocess.IngressFlags(), " ")) {
		t.Fatalf("expected examples for HTTP and HTTPS, and the flags %s", envoyprocess.IngressFlags())
	}
	f := fleet.New(t, fleet.Program(t))
	checkout := newBackendAt(t, f.Address()+":8080", "checkout", nil)
	f.Serve("west", fmt.Sprintf("services: [{name: shop/checkout, ports: [{name: http, port: 8080}], endpoints: [{address: %s}]}]",
		checkout.address.Addr()))
	agent := f.Init("west")
	awaitOutput := func(pattern string, args ...string) {
		t.Helper()
		await.Until(t, patience, pattern, func() error {
			if result := agent.CLI(args...); !regexp.MustCompile(pattern).MatchString(result.Out) {
				return fmt.Errorf("%+v", result)
			}
			return nil
		})
	}
	apply := func(example int) {
		text := strings.NewReplacer("port: 80}", "port: 8080}", "port: 443", "port: 8443").Replace(examples[example][1])
		awaitOutput("httproute/shop/storefront", "apply", "-f", f.Write("gateway.yaml", text))
	}

	apply(0)
	e := ingresstest.StartPrinted(t, agent, "shop/edge")
	plain := newClient(t, e.At(8080), nil)
	plain.expect(t, "checkout", "http://shop.example.com/")
	awaitOutput(`shop/edge-gateway .* ingress `, "xds", "clients")

	ca := ingresstest.NewAuthority(t)
	pair := ca.Issue("shop", "shop.example.com")
	e.WriteFile("shop/shop-example-com", "tls.crt", pair.Chain)
	e.WriteFile("shop/shop-example-com", "tls.key", pair.Key)
	apply(1)
	secure := newClient(t, e.At(8443), &tls.Config{RootCAs: ca.Pool})
	secure.await(t, "checkout", "https://shop.example.com/")
	plain.await(t, fmt.Sprint(http.StatusMovedPermanently), "http://shop.example.com/")
	equal(t, "the redirect", plain.must(t, "http://shop.example.com/cart").Header.Get("Location"), "https://shop.example.com/cart")
	awaitOutput(`shop-example-com/tls.key`, "xds", "config", "--for", "shop/edge-gateway")
	await.Until(t, patience, "top", func() error {
		secure.expect(t, "checkout", "https://shop.example.com/")
		if result := agent.CLI("top", "--gateway", "shop/edge"); !strings.Contains(result.Out, "shop/checkout") {
			return fmt.Errorf("%+v", result)
		}
		return nil
	})

	f.Run("ingress", "drain", "--sds-dir", e.Node.Secrets, "--wait", "0").OK(t)
	if _, err := e.Status(ingress.ReadyPath); err == nil {
		t.Error("a draining Envoy is ready")
	}
	secure.expect(t, "checkout", "https://shop.example.com/")

	agent.CLI("ingress", "bootstrap", "edge", "--ip", "10.0.0.9").Fails(t, 2, "NAMESPACE/NAME")
	agent.CLI("ingress", "bootstrap", "shop/edge", "--ip", "0.0.0.0").Fails(t, 2, "the replicas reach")
	agent.CLI("ingress", "bootstrap", "shop/other", "--ip", "10.0.0.9", "--svid", e.Node.Secrets).Fails(t, 1, "shop/other-gateway")
}
