package translate_test

import (
	"cmp"
	"maps"
	"net/netip"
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
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/mesh/sidecarxds"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// translateForSidecar calls the translator itself, because a replica sends a sidecar its clusters in several steps.
func (c *goldenCase) translateForSidecar(t *testing.T) result {
	federated := c.catalog(t)
	local, pod := c.describeCluster(t, federated)
	view := ir.NewView(federated, xdsserver.TrustDomain)
	view.Local = ir.NewLocalView(local, xdsserver.TrustDomain)
	view.External = external.NewDirectory(federated, "clusterset.local", nil, nil) // it does not run
	view.Take(catalog.Changes{All: true}, time.Now())

	node := sidecar.Node{Pod: pod.Name, Addresses: pod.Addresses, Secrets: xdsenvoy.DefaultSVID}
	r := c.buildSidecar(t, view, sidecarxds.New(&node, pod.Namespace, xdsserver.Region+"-1"), c.Dials)
	r.printed = r.bootstrap.Sidecar(node, xdsenvoy.DefaultSVID+"/admin.sock")
	return r
}

// buildSidecar returns the resources of a sidecar whose program has dialed some addresses.
func (c *goldenCase) buildSidecar(t *testing.T, view *ir.View, translator *sidecarxds.Translator, dials []netip.AddrPort) result {
	identity, _ := catalog.SPIFFEID(xdsserver.TrustDomain, c.Identity)
	client := translate.Client{Zone: "clusterset.local", Identity: identity, Place: catalog.Locality{Region: xdsserver.Region, Zone: c.Zone}}
	client.Signals = c.Signals
	client.NewChains = !c.released
	build := func(k translate.Kind, names []string) (out []*translate.Resource) {
		byName := map[string]*translate.Resource{}
		for _, name := range names {
			for _, r := range translator.Builder(client, k, name).Build(view, &translate.Memo{}) {
				byName[r.Name] = r
			}
		}
		for _, name := range slices.Sorted(maps.Keys(byName)) {
			out = append(out, byName[name])
		}
		return out
	}

	names := []string{ir.Wildcard}
	for _, at := range dials {
		names = append(names, ir.DestinationPrefix+at.String())
	}
	r := result{kind: transparentSidecar, bootstrap: xdsserver.New(t).Bootstrap(c.Identity)}
	r.listeners = decoded[*listenerv3.Listener](t, build(translate.LDS, names))
	r.routes = decoded[*routev3.RouteConfiguration](t, build(translate.RDS, named(t, routesName, r.listeners)))
	r.clusters = decoded[*clusterv3.Cluster](t, build(translate.CDS, names))
	for _, cluster := range r.clusters {
		if cluster.GetType() == clusterv3.Cluster_EDS {
			r.endpoints = append(r.endpoints, decoded[*endpointv3.ClusterLoadAssignment](t, build(translate.EDS, []string{cluster.GetName()}))...)
		}
	}
	return r
}

func decoded[M proto.Message](t *testing.T, resources []*translate.Resource) (out []M) {
	for _, r := range resources {
		m, err := r.Body.UnmarshalNew()
		must.OK(t, err)
		out = append(out, m.(M))
	}
	return out
}

// describeCluster turns the services of west into Services and pods, and returns the pod of the client.
func (c *goldenCase) describeCluster(t *testing.T, federated *catalog.Catalog) (*localcatalog.Catalog, *localcatalog.Pod) {
	local := localcatalog.New(localcatalog.Config{Region: xdsserver.Region, Cluster: xdsserver.Region + "-1", Federation: federated})
	var client *localcatalog.Pod
	for i, set := range c.sets(t, xdsserver.Region) {
		_, account, _ := strings.Cut(set.Identities[0], "/")
		port, labels := set.Ports[0], map[string]string{"app": set.Service.Name}
		s := localcatalog.Service{
			Name: set.Service, Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 96, 0, byte(i + 1)})}, Selector: labels,
			Ports: []localcatalog.Port{{Name: port.Name, AppProtocol: port.AppProtocol, Number: port.Number}},
		}
		for _, e := range set.Endpoints {
			pod := localcatalog.Pod{
				PodName: sidecar.PodName{Namespace: set.Service.Namespace, Name: e.ID}, UID: e.ID, Account: account,
				Addresses: []netip.Addr{e.Address}, Sidecar: true, Labels: labels,
			}
			local.SetPod(pod)
			s.Endpoints = append(s.Endpoints, localcatalog.Endpoint{Address: e.Address, Ports: map[string]uint16{port.Name: port.Number}, Pod: pod.UID})
			if set.Identities[0] == c.Identity {
				client = cmp.Or(client, &pod)
			}
		}
		local.SetService(s)
		local.SetService(localcatalog.Service{
			Name: catalog.ServiceName{Namespace: set.Service.Namespace, Name: "derived-" + set.Service.Name}, Imports: set.Service.Name,
			Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 96, 1, byte(i + 1)})}, Ports: s.Ports,
		})
	}
	if client == nil {
		t.Fatalf("expected a service of west with the identity %s", c.Identity)
	}
	local.SetServiceRanges([]netip.Prefix{netip.MustParsePrefix("10.96.0.0/16")})
	local.SetObjects(localcatalog.Objects{Egress: map[string]sidecar.Egress{client.Namespace: c.Egress}})
	local.SetReady()
	return local, client
}
