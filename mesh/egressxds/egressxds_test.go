package egressxds

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	"google.golang.org/protobuf/types/known/structpb"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/machinecatalog"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

var envoys = catalog.ServiceName{Namespace: "federator-system", Name: gateway.Account}

// object is written as "REGION KIND NAME SPEC".
func object(t testing.TB, text string) *catalog.Object {
	parts := strings.SplitN(text, " ", 4)
	spec, err := yaml.YAMLToJSON([]byte(parts[3]))
	must.OK(t, err)
	return &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.ObjectKind(parts[1]), Name: parts[2]},
		Spec:      spec,
		Version:   catalog.ObjectVersion{Generation: 1, HLC: time.Now().UnixNano(), Region: parts[0]},
	}
}

// viewOf returns that of region west. Each of west, east and north has one Envoy, and only those of the healthy regions work.
func viewOf(t testing.TB, healthy string, objects ...string) *ir.View {
	regions := []string{"west", "east", "north"}
	records := map[string][]catalog.Record{}
	for i, region := range regions {
		cluster := region + "-1"
		endpoint := catalog.Endpoint{ID: "a", Address: netip.AddrFrom4([4]byte{10, byte(i), 0, 1}), Weight: 1, Health: catalog.Unhealthy}
		if strings.Contains(healthy, region) {
			endpoint.Health = catalog.Healthy
		}
		records["west"] = append(records["west"], catalog.Record{Region: &catalog.Region{Name: region, Epoch: 1, Clusters: []string{cluster}}})
		records[region] = append(records[region],
			catalog.Record{Cluster: &catalog.Cluster{Name: cluster}},
			catalog.Record{Replica: &catalog.Replica{Name: "a", Region: region}},
			catalog.Record{Set: &catalog.EndpointSet{
				SetKey:    catalog.SetKey{Cluster: cluster, Service: envoys},
				Source:    "file",
				Ports:     []catalog.Port{{Name: "tunnel", Number: gateway.TunnelPort, Protocol: catalog.TCP}},
				Endpoints: []catalog.Endpoint{endpoint},
			}})
	}
	for _, text := range objects {
		o := object(t, text)
		records[o.Version.Region] = append(records[o.Version.Region], catalog.Record{Object: o})
	}
	c := catalog.New("west", "west")
	for _, region := range regions {
		must.OK(t, c.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records[region]}, time.Now()))
	}
	v := ir.NewView(c, "example.org")
	v.External = external.NewDirectory(c, "clusterset.local", nil, nil) // it does not run
	v.Take(catalog.Changes{All: true}, time.Now())
	return v
}

func exit(fields string, regions ...string) string {
	for i, region := range regions {
		regions[i] = "{name: " + region + ", exitAddresses: [203.0.113.7]}"
	}
	return fmt.Sprintf("west egressgateway exit {regions: [%s], %s}", strings.Join(regions, ", "), fields)
}

func TestSidecarsGetOnlyTheEnvoysOfTheRegionsThatTheyMayUse(t *testing.T) {
	const local, failover = "namespaces: [shop]", "namespaces: [shop], failover: true"
	for _, tt := range []struct{ gateway, healthy, want string }{
		{exit(local, "west", "east"), "west east north", "[west]"},
		{exit(local, "west", "east"), "east north", "[west]"},
		{exit(local, "east"), "west east north", "[]"},
		{exit(failover, "west", "east"), "west east north", "[west east]"},
		{exit(failover, "west", "east"), "east north", "[east]"},
		{exit(failover, "east"), "west north", "[east]"},
		{exit(failover+", later: true", "west"), "west", "[]"},
	} {
		tunnels := Tunnels{Gateway: &gateway.Gateway{Name: "exit", Service: envoys}, Protocol: external.TLS}
		builder := EndpointsFor(translate.Client{Place: catalog.Locality{Region: "west"}}, tunnels.Name())
		var assignment endpointv3.ClusterLoadAssignment
		must.OK(t, builder.Build(viewOf(t, tt.healthy, tt.gateway), &translate.Memo{})[0].Body.UnmarshalTo(&assignment))
		var regions []string
		for _, l := range assignment.GetEndpoints() {
			regions = append(regions, l.GetLocality().GetRegion())
		}
		if got := fmt.Sprint(regions); got != tt.want {
			t.Errorf("%s, healthy in %s: got %s, want %s", tt.gateway, tt.healthy, got, tt.want)
		}
	}
}

// policiesOf returns the rules of an Envoy of region west by NAMESPACE/SERVICE:PORT, and checks that Envoy would accept them.
func policiesOf(t testing.TB, v *ir.View) map[string]*rbacv3.Policy {
	machines := machinecatalog.New(v.Catalog).Machine(&sidecar.Machine{}, "", "")
	builder := Translator{Service: envoys, Region: "west", Machines: machines}.Builder(translate.Client{}, translate.RDS, listenerName)
	var routes routev3.RouteConfiguration
	must.OK(t, builder.Build(v, &translate.Memo{})[0].Body.UnmarshalTo(&routes))
	must.OK(t, routes.ValidateAll())
	all := map[string]*rbacv3.Policy{}
	for _, route := range routes.GetVirtualHosts()[0].GetRoutes() {
		var rules rbacfilterv3.RBACPerRoute
		must.OK(t, route.GetTypedPerFilterConfig()[translate.CallersFilter].UnmarshalTo(&rules))
		must.OK(t, rules.ValidateAll())
		if route.GetRoute() != nil && rules.GetRbac().GetRules() == nil {
			t.Errorf("a route has no rules: %v", route)
		}
		for name, policy := range rules.GetRbac().GetRules().GetPolicies() {
			all[name[:strings.LastIndex(name, "/")]] = policy
		}
	}
	return all
}

const (
	api      = "west externalservice shop/api {hosts: [api.example], ports: [{port: 80, protocol: HTTP, tls: {}}], via: exit}"
	ofPods   = "egressgrants east-1 {entries: [{gateway: exit, namespace: shop, service: db, networks: [192.0.2.0/24], networkPorts: [5432]}]}"
	forShops = "namespaces: [shop]"
)

func TestAGatewayAllowsOnlyWhatIsDeclaredAndAllowed(t *testing.T) {
	for name, tt := range map[string]struct {
		objects []string
		want    string
	}{
		"a service of machines":      {[]string{exit(forShops, "west"), api}, "shop/api:443"},
		"one of another cluster":     {[]string{exit(forShops, "west"), "east " + ofPods}, "shop/db:5432"},
		"a record of a third region": {[]string{exit(forShops, "west"), "north " + ofPods}, ""},
		"another namespace":          {[]string{exit("namespaces: [bank]", "west"), api, "east " + ofPods}, ""},
		"another region":             {[]string{exit(forShops, "east"), api}, ""},
		"other Envoys":               {[]string{exit(forShops+", service: edge/exit", "west"), api}, ""},
		"no via":                     {[]string{exit(forShops, "west"), strings.Replace(api, ", via: exit", "", 1)}, ""},
		"a policy":                   {[]string{exit(forShops, "west"), api, "west egresspolicy shop/p {allow: [{externalServices: [db]}]}"}, ""},
		"a default":                  {[]string{exit(forShops, "west"), api, "west federationpolicy all {egress: {defaultDeny: true}}"}, ""},
		"a record without targets": {[]string{exit(forShops, "west"),
			"east egressgrants east-1 {entries: [{gateway: exit, namespace: shop, hostPorts: [1], networks: [''], networkPorts: [1]}]}"}, ""},
	} {
		var found []string
		for policy := range policiesOf(t, viewOf(t, "", tt.objects...)) {
			found = append(found, policy)
		}
		if got := strings.Join(found, " "); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

// strictCluster is a cluster whose pods may call nothing.
type strictCluster struct{ sidecar.Directory }

func (strictCluster) Ranges() []netip.Prefix {
	return []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}
}

func (strictCluster) Egress(string) sidecar.Egress {
	return sidecar.Egress{Enforced: &sidecar.EgressRules{}}
}

func TestThePodsOfTheOwnClusterGetNothingThatItsPoliciesDeny(t *testing.T) {
	v := viewOf(t, "", exit(forShops, "west"), api)
	v.Local = &ir.LocalView{Directory: strictCluster{}}
	conditions := policiesOf(t, v)["shop/api:443"].GetPrincipals()[0].GetAndIds().GetIds()
	if !slices.ContainsFunc(conditions, func(p *rbacv3.Principal) bool { return strings.Contains(p.GetNotId().String(), "198.51.100.0") }) {
		t.Errorf("the grant of machines also admits the pods: %v", conditions)
	}
	for _, r := range (clustersBuilder{Translator{Service: envoys, Region: "west"}}).Build(v, nil) {
		if !strings.Contains(string(r.Body.GetValue()), "198.51.100.0") {
			t.Errorf("cluster %s may connect to the pods", r.Name)
		}
	}
}

func FuzzParseNode(f *testing.F) {
	f.Add(`{"address":"10.0.0.9","source":"203.0.113.7","secrets":"/run/svid"}`)
	f.Fuzz(func(t *testing.T, text string) {
		var value structpb.Value
		if value.UnmarshalJSON([]byte(text)) != nil {
			return
		}
		if node, err := ParseNode(&value); err == nil {
			listenersBuilder{node}.Build(&ir.View{TrustDomain: "example.org"}, nil)
		}
	})
}
