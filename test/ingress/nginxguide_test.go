//go:build e2e

package ingress

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/suite"
)

// oldController does for one Ingress what ingress-nginx does. It marks its requests.
const oldController = `daemon off; master_process off; pid %[1]s.pid;
events {}
http {
  access_log off;
  server { listen %[1]s:8081 default_server; return 404; }
  server {
    listen %[1]s:8081;
    server_name shop.example.com;
    location ~* ^/ {
      proxy_pass http://%[1]s:8080;
      proxy_set_header Host $host;
      proxy_set_header X-Forwarded-Host $host;
      proxy_set_header X-Through nginx;
    }
  }
}
`

// migratingRegion has an application that needs X-Forwarded-Host, behind nginx, behind a gateway.
type migratingRegion struct {
	agent *fleet.Replica
	client
	// direct counts the requests that the application has answered without nginx, and failures those that its clients saw fail.
	direct, failures atomic.Int64
	// lastThroughNginx and firstDirect are times in nanoseconds.
	lastThroughNginx, firstDirect atomic.Int64
}

func (r *migratingRegion) serve(w http.ResponseWriter, request *http.Request) {
	switch now := time.Now().UnixNano(); {
	case request.Header.Get("X-Forwarded-Host") != "shop.example.com":
		w.WriteHeader(http.StatusInternalServerError)
	case request.Header.Get("X-Through") == "nginx":
		r.lastThroughNginx.Store(now)
	default:
		r.direct.Add(1)
		r.firstDirect.CompareAndSwap(0, now)
	}
}

// TestTheGuideFromIngressNginx runs the samples of docs/migrate/ingress-nginx.md in two regions, with shorter steps.
func TestTheGuideFromIngressNginx(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	const page, url = "migrate/ingress-nginx.md", "http://shop.example.com/Cart"
	inFront := samples(t, page, "## 3. Put the gateway in front of ingress-nginx", "yaml")
	// The machine may be busy, so that latency says nothing.
	rollout := strings.Replace(samples(t, page, "## 4. Take ingress-nginx out of the path", "yaml")[0],
		"interval: 10m", "interval: 2s\n  analysis: {minRequests: 20, maxLatencyIncreasePercent: 10000}", 1)

	f := fleet.New(t, fleet.Program(t))
	f.Grow(1, "east", "west")
	first, second := &migratingRegion{agent: f.Replicas("east")[0]}, &migratingRegion{agent: f.Replicas("west")[0]}
	apply := func(r *migratingRegion, objects string) {
		t.Helper()
		if output := awaitCommand(t, r.agent, "", "apply", "-f", f.Write("objects.yaml", objects)); strings.Contains(output, "warning") {
			t.Errorf("the guide's objects cause a warning: %s", output)
		}
	}
	// apply warns until the gateways have reported their first requests.
	rollOut := func() { awaitCommand(t, first.agent, "created", "apply", "-f", f.Write("rollout.yaml", rollout)) }
	var stopNginx []func()
	for _, r := range []*migratingRegion{first, second} {
		ip := f.Address()
		serveAt(t, ip+":8080", r.serve)
		config := f.Write(ip+".conf", fmt.Sprintf(oldController, ip))
		stopNginx = append(stopNginx, launch(t, f, ip+":8081", "nginx", "-e", "stderr", "-p", f.Dir, "-c", config))
		apply(r, strings.NewReplacer("10.1.0.80", ip, "http: 80}", "http: 8081}").Replace(inFront[0])+service("web", ip))
	}
	apply(first, strings.Replace(gateway(httpListener), "name: edge", "name: public", 1)+"---\n"+inFront[1])

	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	for _, r := range []*migratingRegion{first, second} {
		r.client = newClient(t, ingresstest.StartPrinted(t, r.agent, "shop/public").At(8080), nil)
		r.await(t, "200", url)
		clients.Go(func() {
			for ticks := time.Tick(10 * time.Millisecond); t.Context().Err() == nil; <-ticks {
				if r.outcome(url) != "200" {
					r.failures.Add(1)
				}
			}
		})
	}

	// Without the policy of the guide's second step, the application lacks its header.
	rollOut()
	awaitCommand(t, first.agent, `(?i)rolled.?back`, "get", "rollouts")
	equal(t, "the first region had failures", first.failures.Load() > 0, true)
	equal(t, "failures in the second region", second.failures.Load(), 0)

	apply(first, samples(t, page, "## 2. Give the backends what nginx gave them", "yaml")[0])
	for _, r := range []*migratingRegion{first, second} {
		await.True(t, patience, "the policy", func() bool { return r.outcome(url+"%2Fx") == "200" })
	}
	before := first.failures.Load()
	awaitCommand(t, first.agent, "", "delete", "rollout", "shop/storefront")
	rollOut()
	awaitCommand(t, first.agent, `Finished`, "get", "rollouts")
	equal(t, "the second region began after the first had left nginx", second.firstDirect.Load() > first.lastThroughNginx.Load(), true)

	for _, stop := range stopNginx {
		stop()
	}
	for _, r := range []*migratingRegion{first, second} {
		served := r.direct.Load()
		await.True(t, patience, "requests without nginx", func() bool { return r.direct.Load() > served+20 })
	}
	equal(t, "failures during the second rollout", first.failures.Load()+second.failures.Load(), before)
}
