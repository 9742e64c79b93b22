package imports

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/locality"
)

// This file keeps the slices readable for proxies other than kube-proxy. The endpoints of one import can have different
// target ports, above all because each lane has its own. OVN-Kubernetes up to 1.3 supports only one: it uses the endpoints
// with the lowest port, ready or not, and before 1.2 it applies one slice's port to all addresses. So:
//
//   - In every cluster, an endpoint without traffic is listed only if it has the same ports as one with traffic.
//   - If the nodes show that the proxy is OVN-Kubernetes, all listed endpoints have the same ports.

// ovnAnnotation is on every node that OVN-Kubernetes manages. It does not show the release. byProxy indexes the nodes by it.
const ovnAnnotation, byProxy = "k8s.ovn.org/node-subnets", "federator.dev/proxy"

func proxyIndexKeys(object any) ([]string, error) {
	if node, ok := object.(*corev1.Node); ok && node.Annotations[ovnAnnotation] != "" {
		return []string{"ovn"}, nil
	}
	return nil, nil
}

// noticeProxy plans all services again if the nodes show another proxy than before.
func (w *Writer) noticeProxy(nodes cache.Indexer) {
	if ovn := len(nodes.ListIndexFuncValues(byProxy)) > 0; w.onePort.Swap(ovn) != ovn {
		w.LookAll()
	}
}

// withoutStrayPorts drops the groups of one port class whose ports get no traffic. Without any ready endpoint, the traffic goes
// to terminating ones, and the nearest of those decide.
func withoutStrayPorts(groups []*group) []*group {
	having := func(is func(*member) bool) []*group {
		return slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return !g.has(is) })
	}
	used := having((*member).isReady)
	if len(used) == 0 {
		used = having((*member).isTerminating)
		used = used[:min(1, len(used))]
	}
	return slices.DeleteFunc(groups, func(g *group) bool {
		return len(used) > 0 && !g.has((*member).isReady) && !slices.ContainsFunc(used, func(u *group) bool { return samePorts(u.ports, g.ports) })
	})
}

// onePort restricts a port class, in all its IP families, to the endpoints that have the same target ports.
type onePort struct {
	targets *targetPorts
	chosen  string // the result of key for those endpoints; "" until they are chosen
}

func (o *onePort) key(e *locality.Endpoint) string { return fmt.Sprint(o.targets.of(e)) }

// admits reports whether an endpoint may be listed. o may be nil.
func (o *onePort) admits(e *locality.Endpoint) bool {
	return o == nil || o.chosen == "" || o.key(e) == o.chosen
}

// balancedOnOnePort is [chooser.balanced] among the endpoints whose ports are meant to get the most traffic. The shares and the
// error that it reports are measured against what all endpoints were meant to get.
func (c *chooser) balancedOnOnePort(only *onePort) selection {
	parts := c.parts()
	bins := make([]bin, len(parts))
	initBins(parts, bins)
	if only.chosen == "" {
		traffic := map[string]uint64{}
		for i := range parts { // the nearest come first, and win a tie
			for _, e := range parts[i].ready {
				key := only.key(e.Endpoint)
				traffic[key] += bins[i].share / uint64(bins[i].size)
				if only.chosen == "" || traffic[key] > traffic[only.chosen] {
					only.chosen = key
				}
			}
		}
	}
	c.only = only
	s := c.balanced()
	listed := map[*locality.Endpoint]bool{}
	for _, m := range s.members {
		listed[m.Endpoint] = m.ready
	}
	for i := range parts {
		for _, e := range parts[i].ready {
			bins[i].count += btoi(listed[e.Endpoint])
		}
	}
	total := sum(bins, (*bin).counted)
	s.shares = c.sharesOf(parts, bins, total)
	s.err = deviation(bins, max(1, total), (*bin).counted)
	return s
}
