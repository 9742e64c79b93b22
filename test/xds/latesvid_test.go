//go:build e2e

package xds

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/federator/federator/dataplane/envoyprocess"
	testenvoy "github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

func TestAnEnvoyThatStartsBeforeItsCertificateConnects(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	program := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") }))
	t.Cleanup(program.Close)
	s.Export(xdsserver.Set("shop/checkout", "west", program.Listener.Addr().String()))
	b := s.Bootstrap("shop/frontend")
	b.SVID = t.TempDir()
	proxy, admin := xdsenvoy.Proxy{Listen: freeAddress(t), Secrets: t.TempDir()}, freeAddress(t)
	for name, text := range b.EnvoySecrets() {
		must.OK(t, os.WriteFile(filepath.Join(proxy.Secrets, name), text, 0o600))
	}
	e := runEnvoyWith(t, asJSON(t, b.Envoy(proxy, admin)), admin, envoyprocess.Flags()...)
	rejects(e, "svid")
	rejects(e, "bundle")
	s.Renew(b.SVID, "shop/frontend", time.Now())
	gets(t, proxy.Listen, "checkout.shop", "200 hello")
}

// rejects waits until Envoy has tried to load a secret, and failed.
func rejects(e *testenvoy.Process, secret string) {
	e.Await("Envoy to reject the secret "+secret, func() error {
		stats, err := e.Admin("/stats?filter=sds." + secret + ".update_rejected")
		if err != nil {
			return err
		}
		var name string
		var count int
		if _, err := fmt.Sscan(stats, &name, &count); err != nil || count == 0 {
			return fmt.Errorf("found %d rejections, %v", count, err)
		}
		return nil
	})
}
