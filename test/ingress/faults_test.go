//go:build e2e

package ingress

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/ingresstest"
)

func TestTheFaultsOfAnEnvoyAreReported(t *testing.T) {
	t.Parallel()
	r, ca := ingresstest.NewReplica(t), ingresstest.NewAuthority(t)
	awaitCauses := func(want ...ingress.Cause) {
		t.Helper()
		await.Until(t, patience, fmt.Sprint("the causes ", want), func() error {
			faults := r.IngressFaults()
			if !slices.EqualFunc(faults, want, func(f ingress.Fault, c ingress.Cause) bool { return f.Cause == c }) {
				return fmt.Errorf("found %v", faults)
			}
			return nil
		})
	}
	e := r.NewEnvoy("shop/edge")
	e.Start()
	awaitCauses(ingress.UnknownGateway)
	r.Apply(gateway(httpsListener))
	awaitCauses(ingress.FilesUnusable)
	pair := ca.Issue("site", "app.test")
	e.WriteFile("shop/site", "tls.key", pair.Key)
	e.WriteFile("shop/site", "tls.crt", pair.Chain)
	awaitCauses()

	// The manual names these metrics, because no replica learns of a failed renewal.
	documented := regexp.MustCompile(
		`(?s)envoy_sds_key_rotation_failed\{[^}]*\} [1-9].*envoy_listener_ssl_certificate_expiration_unix_time_seconds\{[^}]*\} [1-9]`)
	await.True(t, patience, "a failed renewal", func() bool {
		e.WriteFile("shop/site", "tls.crt", ca.Issue("without its key", "app.test").Chain)
		page, _ := e.Status("/stats/prometheus")
		return documented.MatchString(page)
	})
}
