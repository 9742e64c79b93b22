package deadnodes

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
)

// withdraw passes a service with one pod on each of these nodes to the watcher, and returns their health.
func withdraw(w *Watcher, namespace int, headless bool, nodes ...int) (health []catalog.Health) {
	set := &catalog.EndpointSet{Headless: headless, Endpoints: make([]catalog.Endpoint, len(nodes))}
	var pods []Pod
	for i, node := range nodes {
		set.Endpoints[i] = catalog.Endpoint{ID: testNode(node).Name, Address: address(node, namespace).Addr(), Health: catalog.Healthy}
		pods = append(pods, Pod{Endpoint: &set.Endpoints[i], Port: 80, Node: testNode(node)})
	}
	w.Withdraw(serviceIn(namespace), set, pods)
	for _, e := range set.Endpoints {
		health = append(health, e.Health)
	}
	return health
}

func TestWatcher(t *testing.T) {
	const healthy, unhealthy, draining = catalog.Healthy, catalog.Unhealthy, catalog.Draining
	unanswered := errors.New("no answer")
	for name, tc := range map[string]struct {
		network  string
		err      error // of the probes of node 0, after a second
		headless bool
		nodes    []int
		want     []catalog.Health
	}{
		"one of two pods":        {"10.0.0.0/8", unanswered, false, []int{0, 1}, []catalog.Health{unhealthy, healthy}},
		"no route":               {"10.0.0.0/8", syscall.EHOSTUNREACH, true, []int{0, 1}, []catalog.Health{unhealthy, healthy}},
		"the last pod":           {"10.0.0.0/8", unanswered, false, []int{0}, []catalog.Health{draining}},
		"the last headless pod":  {"10.0.0.0/8", unanswered, true, []int{0}, []catalog.Health{healthy}},
		"a refusal":              {"10.0.0.0/8", syscall.ECONNREFUSED, false, []int{0, 1}, []catalog.Health{healthy, healthy}},
		"no file descriptors":    {"10.0.0.0/8", syscall.EMFILE, false, []int{0, 1}, []catalog.Health{healthy, healthy}},
		"outside of the network": {"10.0.1.0/24", unanswered, false, []int{0, 1}, []catalog.Health{healthy, healthy}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network, began := netip.MustParsePrefix(tc.network), time.Now()
				w := New([]netip.Prefix{network}, func(_ context.Context, target probe.Target) error {
					a := netip.MustParseAddrPort(target.Address).Addr()
					if !network.Contains(a) {
						t.Errorf("%s was probed", a)
					}
					if a.As4()[2] == 0 && time.Since(began) > time.Second {
						return tc.err
					}
					return nil
				}, slog.New(slog.DiscardHandler))
				withdraw(w, 0, tc.headless, tc.nodes...)
				withdraw(w, 1, false, 1)
				var notified atomic.Bool
				go w.Run(t.Context(), func(catalog.ServiceName) { notified.Store(true) })
				time.Sleep(3 * time.Second)
				if got := withdraw(w, 0, tc.headless, tc.nodes...); !slices.Equal(got, tc.want) {
					t.Errorf("got %v, want %v", got, tc.want)
				}
				isWithdrawn := tc.want[0] != healthy
				if reason := w.Reasons(serviceIn(0))["0"]; reason != "" != isWithdrawn || isWithdrawn && !notified.Load() {
					t.Errorf("got the reason %q, and a notification: %t", reason, notified.Load())
				}
			})
		})
	}
}
