//go:build e2e

package xds

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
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
	for name, tt := range map[string]struct{ separateSDS, released bool }{
		"SDS files in another directory": {separateSDS: true},
		"a bootstrap of release 0.2":     {released: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := s.Bootstrap("shop/frontend")
			b.SVID = t.TempDir()
			proxy, admin := xdsenvoy.Proxy{Listen: freeAddress(t), Secrets: b.SVID}, freeAddress(t)
			if tt.separateSDS {
				proxy.Secrets = t.TempDir()
			}
			for name, text := range b.EnvoySecrets() {
				must.OK(t, os.WriteFile(filepath.Join(proxy.Secrets, name), text, 0o600))
			}
			config, err := json.Marshal(b.Envoy(proxy, admin))
			if must.OK(t, err); tt.released {
				config = regexp.MustCompile(`,"watched_directory":\{[^}]*\}`).ReplaceAll(config, nil)
			}
			e := runEnvoyWith(t, string(config), admin, envoyprocess.Flags()...)
			rejects(e, "svid")
			rejects(e, "bundle")
			s.Renew(b.SVID, "shop/frontend", time.Now())
			gets(t, proxy.Listen, "checkout.shop", "200 hello")
		})
	}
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
