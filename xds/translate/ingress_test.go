package translate_test

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/ingressxds"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

var (
	streamName = regexp.MustCompile(`"name":"(stream/[^"]+)"`)
	secretName = regexp.MustCompile(`"name":"((?:keypair|authorities)/[^"]+)"`)
)

// translateForIngress calls the translator itself, because a replica sends a gateway its resources in several steps.
func (c *goldenCase) translateForIngress(t *testing.T) result {
	known := c.catalog(t)
	follower := compile.NewFollower(known, "")
	follower.Sync()
	follower.Store.Operator().SetReady()
	view := ir.NewView(known, xdsserver.TrustDomain)
	view.Take(catalog.Changes{All: true}, time.Now())

	node := &ingress.Node{Listen: []netip.Addr{netip.IPv4Unspecified()}, Secrets: xdsenvoy.DefaultSVID, Files: "/etc/federator/certificates"}
	identity, _ := catalog.SPIFFEID(xdsserver.TrustDomain, "shop/"+ingress.Account("edge"))
	client := translate.Client{Zone: "clusterset.local", Identity: identity, Place: catalog.Locality{Region: xdsserver.Region, Zone: c.Zone}}
	client.Signals = c.Signals
	client.NewChains = !c.released
	translator := ingressxds.New(follower.Store, traffic.Name{Namespace: "shop", Name: "edge"}, node)
	translator.Planner(client).Build(view, &translate.Memo{})
	build := func(k translate.Kind, names ...string) (out []*translate.Resource) {
		for _, name := range names {
			out = append(out, translator.Builder(client, k, name).Build(view, &translate.Memo{})...)
		}
		slices.SortFunc(out, func(a, b *translate.Resource) int { return strings.Compare(a.Name, b.Name) })
		return slices.DeleteFunc(out, func(r *translate.Resource) bool { return r.Name == "tables" }) // which is always the same
	}

	r := result{kind: ingressGateway}
	r.listeners = decoded[*listenerv3.Listener](t, build(translate.LDS, ir.Wildcard))
	for _, scope := range build(translate.SRDS, ir.Wildcard) {
		r.routes = append(r.routes, decoded[*routev3.RouteConfiguration](t, build(translate.RDS, scope.Name))...)
	}
	r.clusters = decoded[*clusterv3.Cluster](t, build(translate.CDS, ir.Wildcard))
	for _, cluster := range r.clusters {
		if cluster.GetType() == clusterv3.Cluster_EDS {
			r.endpoints = append(r.endpoints, decoded[*endpointv3.ClusterLoadAssignment](t, build(translate.EDS, cluster.GetName()))...)
		}
	}
	r.filters = decoded[proto.Message](t, build(translate.ECDS, named(t, streamName, r.listeners)...))
	r.secrets = decoded[proto.Message](t, build(translate.SDS, named(t, secretName, append(messages(r.listeners), messages(r.clusters)...))...))
	return r
}
