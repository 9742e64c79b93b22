//go:build e2e

package sidecars

import (
	"net/http"
	"syscall"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/test/performance/callgrind"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/must"
)

// The paths and their baselines are those of [TestPerformanceSidecarRequests].
func TestPerformanceSidecarInstructions(t *testing.T) {
	result.Require(t)
	w := newSite(t)
	counter := callgrind.New(t, must.Get(publicEnvoy()))
	counter.AsUser = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: sidecar.User, Gid: sidecar.User}}
	w.envoyProgram = counter.Program
	w.Patience = callgrind.Patience
	count := func(client, server *pod, address any) (inClient, inServer float64) {
		keptAlive := client.httpClient(true)
		send := func(requests int) (err error) {
			for i := 0; i < requests && err == nil; i++ {
				err = expect(request(keptAlive, http.MethodGet, address, "/"), "200")
			}
			return err
		}
		counts := counter.PerRequest(send, client.process.PID(), server.process.PID())
		return counts[0], counts[1]
	}
	countMinimal := func(namespace, serverFilter string) (inClient, inServer float64) {
		client, server := w.minimalPair(namespace, serverFilter)
		return count(client, server, "127.0.0.1:8000")
	}
	record := func(where string, value, baseline float64, baselineName string) {
		result.Record(t, result.Row{
			Table: "instructions", What: "Instructions for one request in " + where,
			Value: value, Baseline: baseline, BaselineName: baselineName,
		})
	}

	client, server := w.meshed("shop/client"), w.pod("shop/web")
	server.serveHTTP(80)
	service := w.service("shop/web", "http", 80, server)
	server.inject()
	inClient, inServer := count(client, server, service)
	minimalClient, minimalServer := countMinimal("once", forwardsBytes)
	record("the caller's sidecar", inClient, minimalClient, "a minimal Envoy with mTLS")
	record("the server's sidecar", inServer, minimalServer, "one that forwards the bytes")

	w.Object(catalog.KindAccessPolicy, "shop/web", access.Policy{
		TargetRefs: []access.TargetRef{{Kind: "Service", Name: "web"}},
		Deny:       []access.Rule{{Paths: []string{"/admin/*"}}},
	})
	client.gets(service, "/admin", "403")
	_, inServer = count(client, server, service)
	_, minimalServer = countMinimal("twice", readsHTTP)
	record("the server's sidecar, with a policy on paths", inServer, minimalServer, "one that reads HTTP")
}
