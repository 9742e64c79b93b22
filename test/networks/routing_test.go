//go:build e2e

package networks

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/federator/federator/test/support/fleet"
)

// noRoutesBetweenWorkloads checks the world itself. The other scenarios prove nothing without it.
func (w *site) noRoutesBetweenWorkloads() {
	for _, from := range w.regions() {
		w.Must(from.client.Connect(from.private(firstPod)+":8080", w.Patience))
		for _, to := range w.regions() {
			if from == to {
				continue
			}
			targets := []string{to.replicas[0].Peer, to.gateways[0].advertised}
			if from.subnet != to.subnet {
				targets = append(targets, to.private(firstPod)+":8080")
			}
			for _, target := range targets {
				if err := from.client.Connect(target, w.Patience); !errors.Is(err, syscall.ENETUNREACH) {
					w.Errorf("%v should have no route to %s, but got: %v", from.client, target, err)
				}
			}
		}
	}
	from, to := w.west.gateways[0].Machine, w.south.gateways[0].Machine
	w.Must(from.Connect(to.Address()+":7445", w.Patience))
	closed := []string{w.south.private(firstPod) + ":8080", w.south.replicas[0].HTTP, w.east.gateways[0].Machine.Address() + ":7445"}
	for _, target := range closed {
		if from.Connect(target, 500*time.Millisecond) == nil {
			w.Errorf("%v should not reach %s", from, target)
		}
	}
}

func (w *site) remoteCalls() {
	began := time.Now()
	pods := percentages{}
	for _, address := range w.east.podAddresses() {
		pods["east/"+address] = 100.0 / 3
	}
	for _, f := range w.remoteFlows() {
		w.divides(began, f, byPod, pods)
	}
	w.divides(began, w.flow("west grpc:cart"), byRegion, cartWeights())
	w.divides(began, w.flow("east grpc:cart"), byRegion, cartWeights())
	// The stranger has the address and port of an endpoint of checkout, whose mTLS policy must not apply to it.
	const frontend = "spiffe://" + fleet.TrustDomain + "/ns/shop/sa/frontend"
	for name, want := range map[string]string{"west grpc:checkout": frontend, "west envoy-grpc:checkout": frontend, "west grpc:stranger": ""} {
		if found := shares(w.finished(began, w.flow(name)), func(c *call) string { return c.Caller }); len(found) != 1 || found[want] == 0 {
			w.Errorf("%s: the servers should see the caller %q, but saw %v", name, want, found)
		}
	}
	w.undisturbed(began, w.flows...)
	if w.balancer.forwarded.Load() == 0 || w.balancer.leaked.Load() {
		w.Errorf("the load balancer forwarded %d bytes; plaintext among them: %v", w.balancer.forwarded.Load(), w.balancer.leaked.Load())
	}
	w.Logf("status in west:\n%s", w.Admin(w.west.name, "status"))
	w.Logf("resolve shop/checkout in west:\n%s", w.Admin(w.west.name, "resolve", "shop/checkout", "--port", "grpc"))
}

// usesPods waits until the calls of the remote flows reach exactly these pods of east.
func (w *site) usesPods(event time.Time, addresses ...string) {
	w.Helper()
	for _, f := range w.remoteFlows() {
		w.Await(fmt.Sprint(f, " to reach ", addresses), func() error {
			_, run, err := streak(f.since(event), func(c *call) bool { return c.Region == "east" && slices.Contains(addresses, c.Pod) })
			if found := shares(run, byPod); err == nil && len(found) != len(addresses) {
				err = fmt.Errorf("found %v", found)
			}
			return err
		})
	}
}

func (w *site) unhealthyRemotePod() {
	began, pods := time.Now(), w.east.podAddresses()
	w.Must(get(w.east.client, "http://"+pods[0]+":8080/fail"))
	w.usesPods(began, pods[1:]...)
	w.Must(get(w.east.client, "http://"+pods[0]+":8080/recover"))
	w.usesPods(time.Now(), pods...)
	w.undisturbed(began, w.flows...)
}

const route = `
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {namespace: shop, name: cart}
spec:
  parentRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: cart}]
  rules:
    - backendRefs:
        - {group: multicluster.x-k8s.io, kind: ServiceImport, name: cart, port: 9001, weight: 70}
        - {group: multicluster.x-k8s.io, kind: ServiceImport, name: cart-v2, port: 9001, weight: 30}
`

func (w *site) splitAcrossNetworks() {
	began, file := time.Now(), w.Write("route.yaml", route)
	byVersion := func(c *call) string {
		if c.Region == "east" && c.Pod == w.east.private(canaryPod) {
			return "cart-v2"
		}
		return "cart in " + c.Region
	}
	w.Admin(w.west.name, "apply", "-f", file)
	w.divides(began, w.flow("west grpc:cart"), byVersion, percentages{"cart-v2": 30, "cart in west": 14, "cart in east": 38.5, "cart in south": 17.5})
	w.Admin(w.west.name, "delete", "-f", file)
	w.Await("cart-v2 to get no calls", func() error {
		_, _, err := streak(w.flow("west grpc:cart").since(began), func(c *call) bool { return byVersion(c) != "cart-v2" })
		return err
	})
	w.undisturbed(began, w.flows...)
}

func (w *site) dnsAnswers() {
	lookup := func(from *region, name string) []string {
		var found []string
		w.Await("an answer for "+name, func() (err error) {
			found, err = fleet.LookupFrom(from.client, from.replicas[0].DNS, name)
			if err != nil && strings.HasSuffix(err.Error(), "NXDOMAIN") {
				return nil // the answer for a headless service without endpoints
			}
			return err
		})
		return found
	}
	for _, service := range []string{"shop/checkout", "shop/ledger", "shop/syslog"} {
		for _, name := range []string{fleet.ServiceName(service), fleet.PinnedName(service, "east"), fleet.PinnedName(service, "south")} {
			if found := lookup(w.west, name); len(found) > 0 {
				w.Errorf("a client in west got %v for %s, which has no endpoint in its network", found, name)
			}
		}
	}
	// Most of the weight of cart is in other networks.
	for _, service := range []string{"shop/checkout", "shop/ledger", "shop/syslog", "shop/cart"} {
		for range 20 {
			found := lookup(w.south, fleet.ServiceName(service))
			if len(found) == 0 || slices.ContainsFunc(found, func(a string) bool { return !slices.Contains(w.south.podAddresses(), a) }) {
				w.Fatalf("a client in south got %v for %s, instead of the pods of south", found, service)
			}
		}
	}
	for service, reason := range map[string]string{"shop/checkout": "only DNS cannot use a gateway", "shop/ledger": "headless service.*gateways cannot carry", "shop/syslog": "gateways carry only TCP"} {
		w.Logf("resolve %s in west:\n%s", service, w.prints(w.west, reason, "resolve", service))
	}
}
