package locality

import (
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

var httpPort = catalog.Port{Name: "http", Protocol: catalog.TCP, Number: 80}

func target(name, cluster string) traffic.Target {
	return traffic.Target{Service: traffic.Name{Namespace: "shop", Name: name}, Cluster: cluster}
}

// version adds a service shop/NAME as a version. Its addresses differ from those of services whose
// names have another length.
func (in Input) version(name string, clusters ...string) Input {
	return in.versionOf(name, world(clusters...).Service.Backends)
}

func (in Input) versionOf(name string, backends []catalog.Backend) Input {
	for i, b := range backends {
		for j := range b.Set.Endpoints {
			e := &b.Set.Endpoints[j]
			e.Address = netip.AddrFrom4([4]byte{10, byte(len(name)), byte(i), byte(j)})
		}
		b.Set.Ports = []catalog.Port{httpPort}
	}
	s := in.Service
	if s.Versions == nil {
		s.Versions = map[traffic.Target]*catalog.Service{}
		s.Ports = []catalog.Port{httpPort}
		in.versionOf(s.Name.Name, s.Backends)
	}
	add := func(cluster string, backends []catalog.Backend) {
		t := target(name, cluster)
		s.Versions[t] = &catalog.Service{Name: catalog.ServiceName(t.Service), Ports: []catalog.Port{httpPort}, Backends: backends}
	}
	add("", backends)
	for i, b := range backends {
		add(b.Set.Cluster, backends[i:i+1])
	}
	in.Port = 80
	return in
}

func (in Input) config() *traffic.Config {
	if in.Service.Traffic == nil {
		in.Service.Traffic = &traffic.Config{}
	}
	return in.Service.Traffic
}

// allClusters makes [Input.split] apply to the whole federation.
const allClusters = ""

// split adds a split of port 80 in a cluster, from pairs of names and weights.
func (in Input) split(cluster string, pairs ...any) Input {
	s := traffic.Split{Port: 80, Cluster: cluster}
	for i := 0; i < len(pairs); i += 2 {
		s.Backends = append(s.Backends, traffic.Backend{Service: target(pairs[i].(string), "").
			Service, Cluster: cluster, Port: 80, Weight: uint32(pairs[i+1].(int))})
	}
	in.config().Splits = append(in.config().Splits, s)
	return in
}

// rollout limits the last split to the clients in us-west.
func (in Input) rollout() Input {
	in.config().Splits[len(in.config().Splits)-1].ClientRegion = "us-west"
	return in
}

func (in Input) preferring(cluster string) Input {
	in.config().Policy.LoadBalancer, in.Cluster = &traffic.LoadBalancer{PreferLocalCluster: true}, cluster
	return in
}

// endpointShares sums the shares of the endpoints, from 0 to 1, by a key.
func endpointShares[K comparable](res Resolution, key func(*Locality, *Endpoint) K) map[K]float64 {
	shares := map[K]float64{}
	for _, p := range res.Priorities {
		for _, l := range p.Localities {
			for _, e := range l.Endpoints {
				if l.Weight > 0 && e.Weight > 0 {
					shares[key(&l, &e)] += float64(l.Weight) / Unit * float64(e.Weight) / float64(sumWeights(l.Endpoints))
				}
			}
		}
	}
	return shares
}

func versionName(e *Endpoint) string {
	if e.Version == nil {
		return "checkout"
	}
	return e.Version.Service.Name
}

// destination is the rounded percentage of all traffic that goes to one version in one cluster and zone.
type destination struct {
	Version, Cluster, Zone string
	Percent                int
}

// destinations returns where a resolution sends traffic, ordered by version, cluster and zone.
func destinations(res Resolution) (out []destination) {
	shares := endpointShares(res, func(l *Locality, e *Endpoint) destination {
		return destination{Version: versionName(e), Cluster: e.Cluster, Zone: l.Zone}
	})
	for to, share := range shares {
		to.Percent = int(math.RoundToEven(100 * share))
		out = append(out, to)
	}
	slices.SortFunc(out, func(a, b destination) int {
		return slices.Compare([]string{a.Version, a.Cluster, a.Zone}, []string{b.Version, b.Cluster, b.Zone})
	})
	return out
}

type destinationCase struct {
	name string
	in   Input
	want []destination
}

func checkDestinations(t *testing.T, cases []destinationCase) {
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, destinations(Resolve(tt.in))); diff != "" {
				t.Errorf("destinations (-want +got):\n%s", diff)
			}
		})
	}
}

func twoRegions() Input { return world("eu-central/a hhh", "us-west/a hhh") }

// canaryIn returns [twoRegions] with a split that sends 10 % of the traffic to a version v2 in the given clusters.
func canaryIn(clusters ...string) Input {
	return twoRegions().version("v2", clusters...).split(allClusters, "checkout", 90, "v2", 10)
}

// A split gives 90 % of the traffic to checkout (the parent), and 10 % to the canary v2. Each fails over on its own, under
// checkout's policy. The client is in us-west. canaryIn lists the endpoints of v2; checkout is then healthy in us-west and
// eu-central. Each letter is an endpoint: h healthy, u unhealthy.
func TestVersionsFailOverByParentPolicy(t *testing.T) {
	both := func() Input { return canaryIn("eu-central/a h", "us-west/a h") }
	checkDestinations(t, []destinationCase{
		{
			name: "weights, not the numbers of endpoints, decide",
			in:   both(),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 90},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 10},
			},
		},
		{
			name: "the canary fails over alone",
			in:   canaryIn("eu-central/a h", "us-west/a u"),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 90},
				{Version: "v2", Cluster: "eu-central-1", Zone: "a", Percent: 10},
			},
		},
		{
			name: "the stable version fails over alone",
			in:   world("eu-central/a h", "us-west/a u").version("v2", "us-west/a h").split(allClusters, "checkout", 90, "v2", 10),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 90},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 10},
			},
		},
		{
			name: "an evacuation moves both",
			in:   both().evacuate("us-west", fromTheStart),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 90},
				{Version: "v2", Cluster: "eu-central-1", Zone: "a", Percent: 10},
			},
		},
		{
			// The drill moves 40 % of the 90 %, and 40 % of the 10 %.
			name: "a drill of the parent moves both",
			in:   both().drill("d", "us-west service shop/checkout", 40),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 36},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 54},
				{Version: "v2", Cluster: "eu-central-1", Zone: "a", Percent: 4},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 6},
			},
		},
		{
			// v2 runs only in a region that may not serve, so checkout gets its share.
			name: "failoverRegions holds for the canary",
			in:   canaryIn("eu-central/a h").policy(catalog.Policy{FailoverRegions: []string{"us-west"}}),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			// v2 would be left with one region, so it ignores the evacuation. checkout keeps two, and follows it.
			name: "a safety rule is evaluated for each version",
			in: world("asia-east/a h", "eu-central/a h", "us-west/a h").version("v2", "eu-central/a h", "us-west/a h").
				split(allClusters, "checkout", 90, "v2", 10).policy(catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}).
				evacuate("us-west", fromTheStart),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 90},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 10},
			},
		},
	})
}

// v2 has 10 % of the traffic by weight. Each case names the state of its endpoints.
// Each letter is an endpoint: h healthy, u unhealthy, ? unknown.
func TestVersionThatCannotServeGivesItsShareAway(t *testing.T) {
	checkDestinations(t, []destinationCase{
		{
			name: "unhealthy",
			in:   canaryIn("us-west/a uu"),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			name: "not checked yet",
			in:   canaryIn("us-west/a ?"),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			name: "scaled to zero",
			in:   canaryIn("us-west/a"),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			name: "only in a region that is out",
			in:   canaryIn("eu-central/a h").reach("eu-central", catalog.Out),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			name: "only in an evacuated region",
			in:   canaryIn("us-west/a h").evacuate("us-west", fromTheStart),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			// v2 cannot move, so it gives 40 % of its share to checkout and keeps 6 %. The drill moves 40 % of the other 94 %.
			name: "only in the scope of a partial drill",
			in:   canaryIn("us-west/a h").drill("d", "us-west", 40),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 38},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 56},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 6},
			},
		},
		{
			name: "the stable version too",
			in:   world("us-west/a uu").version("v2", "us-west/a h").split(allClusters, "checkout", 90, "v2", 10),
			want: []destination{{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			name: "the parent serves if no backend can",
			in:   twoRegions().version("v2", "us-west/a u").split(allClusters, "checkout", 0, "v2", 1),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			// No version has a healthy endpoint, so health is ignored.
			name: "in panic mode all keep their shares",
			in:   world("us-west/a uu").version("v2", "us-west/a u").split(allClusters, "checkout", 90, "v2", 10),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 90},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 10},
			},
		},
	})
}

// A rollout step sends 75 % of the traffic of the clients in us-west to v2. All other clients use only the stable version v1x.
// Each h is a healthy endpoint.
func TestRolloutDependsOnlyOnTheRegionOfTheClient(t *testing.T) {
	// The first split is for all clients. rollout limits the second one to those in us-west.
	step := func(stable ...string) Input {
		return world("us-west/a").version("v1x", stable...).version("v2", "eu-central/a h", "us-west/a h").
			split(allClusters, "v1x", 1).split(allClusters, "v1x", 25, "v2", 75).rollout()
	}
	everywhere := func() Input { return step("eu-central/a h", "us-west/a h") }
	checkDestinations(t, []destinationCase{
		{
			name: "the step follows its clients",
			in:   everywhere().evacuate("us-west", fromTheStart),
			want: []destination{
				{Version: "v1x", Cluster: "eu-central-1", Zone: "a", Percent: 25},
				{Version: "v2", Cluster: "eu-central-1", Zone: "a", Percent: 75},
			},
		},
		{
			name: "other clients do not adopt it",
			in:   everywhere().from("eu-central").reach("eu-central", catalog.Out),
			want: []destination{{Version: "v1x", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			// The stable version runs only in us-west, so it ignores the drill and keeps its share.
			name: "a drill does not raise the canary's share",
			in:   step("us-west/a h").drill("d", "us-west", 100),
			want: []destination{
				{Version: "v1x", Cluster: "us-west-1", Zone: "a", Percent: 25},
				{Version: "v2", Cluster: "eu-central-1", Zone: "a", Percent: 75},
			},
		},
	})
}

// A route in the cluster us-west-1 splits the traffic of shop/checkout (the parent) between the versions primary and v2 (the canary).
// It must not affect the share of any other cluster.
//
// The string arguments of flagger and alone have a letter for each endpoint: h healthy, u unhealthy. The number is v2's percentage.
// With flagger, us-west-2 has as many endpoints and takes half of all traffic. With alone, there is no us-west-2.
func TestSplitOfAClusterDividesOnlyItsShare(t *testing.T) {
	// The parent has the pods of the primary in us-west-1, as Flagger arranges it. clusterNamed renames only the last entry.
	flagger := func(primary, canary string, weight int) Input {
		return world("eu-central/a hh", "us-west/a "+primary, "us-west/a hhhh").clusterNamed("us-west-2").
			version("primary", "us-west/a "+primary).version("v2", "us-west/b "+canary).split("us-west-1", "primary", 100-weight, "v2", weight)
	}
	alone := func(parent, primary, canary string, weight int) Input {
		return world("eu-central/a hh", "us-west/a "+parent).version("primary", "us-west/a "+primary).version("v2", "us-west/a "+canary).
			split("us-west-1", "primary", 100-weight, "v2", weight)
	}
	checkDestinations(t, []destinationCase{
		{
			name: "at rest",
			in:   flagger("hhhh", "", 0),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 50},
				{Version: "primary", Cluster: "us-west-1", Zone: "a", Percent: 50},
			},
		},
		{
			// us-west-1 divides its 50 % as 80:20.
			name: "during a step",
			in:   flagger("hhhh", "hhhhhh", 20),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 50},
				{Version: "primary", Cluster: "us-west-1", Zone: "a", Percent: 40},
				{Version: "v2", Cluster: "us-west-1", Zone: "b", Percent: 10},
			},
		},
		{
			name: "the canary is not ready",
			in:   flagger("hhhh", "u", 20),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 50},
				{Version: "primary", Cluster: "us-west-1", Zone: "a", Percent: 50},
			},
		},
		{
			name: "an evacuation takes the canary too",
			in:   flagger("hhhh", "h", 20).evacuate("us-west", fromTheStart),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			// The drill moves a fifth of us-west-1's 50 %. The remaining 40 % are divided as 80:20.
			name: "a drill of the cluster scales both",
			in:   flagger("hhhh", "h", 20).drill("d", "us-west cluster us-west-1", 20),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 60},
				{Version: "primary", Cluster: "us-west-1", Zone: "a", Percent: 32},
				{Version: "v2", Cluster: "us-west-1", Zone: "b", Percent: 8},
			},
		},
		{
			name: "a drill of the canary's zone takes its share",
			in:   flagger("hhhh", "h", 20).drill("d", "us-west/b", 100),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 50},
				{Version: "primary", Cluster: "us-west-1", Zone: "a", Percent: 50},
			},
		},
		{
			name: "a dead primary fails over, and not to the canary",
			in:   alone("uu", "uu", "h", 10),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			name: "a dead parent does not matter once its backend has no weight",
			in:   alone("uu", "uu", "h", 100),
			want: []destination{{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			name: "dead backends fail over, and not to the parent",
			in:   alone("hh", "hh", "u", 100),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			name: "the canary is the last resort",
			in:   alone("", "", "h", 10).reach("eu-central", catalog.Out),
			want: []destination{{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
	})
	// Only a quarter of the primary is healthy, which on its own would cause panic mode.
	for _, l := range Resolve(alone("huuu", "huuu", "h", 10)).Priorities[0].Localities {
		for _, e := range l.Endpoints {
			if e.Weight > 0 && e.Health != catalog.Healthy {
				t.Errorf("%s gets traffic, although the other clusters prevent panic mode", e.Address)
			}
		}
	}
}

// Two backends can select the same pod, as the two Services of an Argo rollout do at rest. The pod is listed once, with both
// shares. Each h is a healthy endpoint.
func TestBackendsWithTheSamePodsAreListedOnce(t *testing.T) {
	// The fixture derives addresses from the length of a version's name, so v1 and v2 both have 10.2.0.0.
	res := Resolve(twoRegions().version("v1", "us-west/a hh").version("v2", "us-west/a h").split(allClusters, "v1", 80, "v2", 20))
	shares := endpointShares(res, func(_ *Locality, e *Endpoint) string { return e.Address.String() })
	want := []prioritySummary{{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}}}
	if diff := cmp.Diff(want, prioritiesOf(res)); diff != "" {
		t.Errorf("priorities (-want +got):\n%s", diff)
	}
	wantShares := map[string]float64{"10.2.0.0": 0.6, "10.2.0.1": 0.4} // each has half of v1's 80 %, and the first also v2's 20 %
	if diff := cmp.Diff(wantShares, shares, cmpopts.EquateApprox(0, 0.005)); diff != "" {
		t.Errorf("shares by address (-want +got):\n%s", diff)
	}
}

// A standby priority gets no traffic now, but a client may fail over to it. It must therefore already have the weights of the
// 90:10 split, and not those of its endpoints, which are 2:1 in eu-central. The client is in us-west/a.
func TestStandbyPrioritiesKeepTheSplit(t *testing.T) {
	in := world("eu-central/a hh", "us-west/a h /b h") // the zones of checkout; each h is a healthy endpoint
	in = in.version("v2", "eu-central/a h", "us-west/a h")
	res := Resolve(in.split(allClusters, "checkout", 90, "v2", 10))
	// A zone with both versions is listed twice: for checkout, and then for v2.
	want := []prioritySummary{
		{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 90}, {At: "us-west/a", Percent: 10}}},
		{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
		{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}, {At: "eu-central/a", Percent: 0}}},
	}
	if diff := cmp.Diff(want, prioritiesOf(res)); diff != "" {
		t.Fatalf("priorities (-want +got):\n%s", diff)
	}
	// Configured is the share within the priority, in parts per million.
	if far := res.Priorities[2].Localities; far[0].Configured != 900_000 || far[1].Configured != 100_000 || far[1].Version == nil {
		t.Errorf("got weights %d and %d in eu-central, want 90 %% and 10 %%", far[0].Configured, far[1].Configured)
	}
}

// The service has a split with a canary, but a rule of a route names the backend admin. admin gets all traffic, on its own
// port. If it lacks the rule's port, no other backend takes over. Each h is a healthy endpoint.
func TestBackendsOfARuleReplaceTheSplit(t *testing.T) {
	in := canaryIn("us-west/a h").version("admin", "eu-central/a h")
	admin := in.Service.Versions[target("admin", "")]
	admin.Backends[0].Set.Endpoints[0].Ports = map[string]uint16{"http": 9000}
	in.Backends = []traffic.Backend{{Service: traffic.Name(admin.Name)}}
	res := Resolve(in)
	want := []destination{{Version: "admin", Cluster: "eu-central-1", Zone: "a", Percent: 100}}
	if diff := cmp.Diff(want, destinations(res)); diff != "" {
		t.Fatalf("destinations (-want +got):\n%s", diff)
	}
	if port := res.Priorities[0].Localities[0].Endpoints[0].Port; port != 9000 {
		t.Errorf("got port %d, want port 9000 of shop/admin", port)
	}
	in.Backends[0].Port = 81
	if res := Resolve(in); !res.Empty() {
		t.Errorf("a backend without the port fell back to %+v", destinations(res))
	}
}

// A DNS client (Port 0) gets only addresses, and may use them for any port. It follows the split between checkout and v2 only
// if that is right for all ports. Each key is the expected reason for not following it; with the empty key, the split is
// followed. Each h is a healthy endpoint.
func TestAddressesFollowOnlyASplitThatIsRightForEveryPort(t *testing.T) {
	for want, change := range map[string]func(*catalog.Service){
		"":                    func(*catalog.Service) {},
		"service is headless": func(s *catalog.Service) { s.Headless = true },
		"port 9090/TCP is not split like port 80/TCP": func(s *catalog.Service) {
			s.Ports = append(s.Ports, catalog.Port{Name: "metrics", Protocol: catalog.TCP, Number: 9090})
		},
		"shop/v2 listens on port 81 where shop/checkout listens on port 80": func(s *catalog.Service) {
			s.Versions[target("v2", "")].Backends[0].Set.Endpoints[0].Ports = map[string]uint16{"http": 81}
		},
	} {
		in := canaryIn("us-west/a h")
		change(in.Service)
		in.Port = 0
		res := Resolve(in)
		follows := slices.ContainsFunc(destinations(res), func(d destination) bool { return d.Version == "v2" })
		if follows != (want == "") || !strings.Contains(res.Unsplit, want) {
			t.Errorf("got %+v with the reason %q, want the reason %q", destinations(res), res.Unsplit, want)
		}
	}
}

// The canary v2, with 10 % of the traffic, appears, fails in us-west and recovers. Only its recovery ramps, and checkout is
// unaffected. Each letter is an endpoint: h healthy, u unhealthy.
func TestVersionsRampSeparately(t *testing.T) {
	var ramps Ramps
	step := func(in Input, after time.Duration) []destination {
		in.Ramp, _ = ramps.Step(epoch.Add(after), in)
		return destinations(Resolve(in))
	}
	local := []destination{
		{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 90},
		{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 10},
	}
	step(twoRegions(), 0)
	if diff := cmp.Diff(local, step(canaryIn("eu-central/a h", "us-west/a h"), time.Second)); diff != "" {
		t.Errorf("a new version must not ramp (-want +got):\n%s", diff)
	}
	step(canaryIn("eu-central/a h", "us-west/a u"), 2*time.Second)
	// The ramp starts at a tenth, which the overprovisioning of 140 % makes 14 %. So 1.4 of the canary's 10 % return to us-west.
	ramping := []destination{
		{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 90},
		{Version: "v2", Cluster: "eu-central-1", Zone: "a", Percent: 9},
		{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 1},
	}
	if diff := cmp.Diff(ramping, step(canaryIn("eu-central/a h", "us-west/a h"), 3*time.Second)); diff != "" {
		t.Errorf("after the canary has recovered (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(local, step(canaryIn("eu-central/a h", "us-west/a h"), time.Minute)); diff != "" {
		t.Errorf("after the ramp (-want +got):\n%s", diff)
	}
}

// A split gives 10 % to v2, whose only endpoint is unhealthy. Each letter is an endpoint: u unhealthy.
func TestRemarksNameTheConfiguredAndAchievedShares(t *testing.T) {
	want := []string{
		"shop/checkout gets 100 % of the traffic instead of 90 %",
		"shop/v2 gets 0 % of the traffic instead of 10 %, because it has no ready endpoint",
	}
	if got := Remarks(Resolve(canaryIn("us-west/a u"))); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The safety rules apply to each version that has weight in a split. The policy requires two regions, and a drill removes
// us-west. Each h is a healthy endpoint.
func TestSafetySeesTheVersions(t *testing.T) {
	rule := catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}
	threeRegions := []string{"asia-east/a h", "eu-central/a h", "us-west/a h"}
	// The parent has no endpoints, and v2 has all weight. j.Drill is the drill that is followed, and j.Broken the violated rule.
	retired := world("us-west/a").version("v2", threeRegions...).split(allClusters, "v2", 1).policy(rule).drill("d", "us-west", 100)
	if j := Safety(retired); j.Drill == nil || j.Broken != "" || j.Regions != 2 {
		t.Errorf("the active version of a parent without endpoints: got %+v, want the drill to leave 2 regions", j)
	}
	// The parent runs in three regions and v2 in two, so the drill breaks the rule only for v2.
	withSmallCanary := func(change ...func(*catalog.DrillInForce)) Judgement {
		return Safety(world(threeRegions...).version("v2", threeRegions[1:]...).split(allClusters, "checkout", 9, "v2", 1).policy(rule).
			drill("d", "us-west", 100, change...))
	}
	const broken = "1 region serving, the policy asks for 2 (backend shop/v2)"
	// SetAside returns why the service ignores the drill "d". A forced drill is followed despite the rule.
	if why, _ := withSmallCanary().SetAside("d"); why != "would leave "+broken {
		t.Errorf("got the reason %q for ignoring the drill, want %q", why, "would leave "+broken)
	}
	if got := withSmallCanary(forced).Broken; got != broken {
		t.Errorf("got the broken rule %q for a forced drill, want %q", got, broken)
	}
}

// The clusters us-west-1 and us-west-2 share the client's zone. preferring sets preferLocalCluster, and names the client's
// cluster. Each letter is an endpoint: h healthy, u unhealthy.
func TestOwnClusterComesFirstIfThePolicyPrefersIt(t *testing.T) {
	west1Health := func(health string) Input {
		return world("eu-central/a h", "us-west/a "+health, "us-west/a hh").clusterNamed("us-west-2")
	}
	withoutPolicy := west1Health("hh")
	withoutPolicy.Cluster = "us-west-1"
	checkDestinations(t, []destinationCase{
		{
			name: "without the policy",
			in:   withoutPolicy,
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 50},
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 50},
			},
		},
		{
			name: "with it",
			in:   west1Health("hh").preferring("us-west-1"),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			name: "the other cluster's clients",
			in:   west1Health("hh").preferring("us-west-2"),
			want: []destination{{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 100}},
		},
		{
			name: "a client whose cluster is unknown",
			in:   west1Health("hh").preferring(""),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 50},
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 50},
			},
		},
		{
			// Half of the endpoints are healthy. With the default overprovisioning of 140 %, they keep 70 %.
			name: "traffic spills over by health",
			in:   west1Health("hu").preferring("us-west-1"),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 70},
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 30},
			},
		},
		{
			name: "first to the cluster's other zones",
			in:   west1Health("u /b h").preferring("us-west-1"),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "b", Percent: 100}},
		},
		{
			name: "a drill of the cluster applies",
			in:   west1Health("hh").preferring("us-west-1").drill("d", "us-west cluster us-west-1", 25),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 75},
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 25},
			},
		},
		{
			name: "weights of the region take precedence",
			in:   west1Health("hh").preferring("us-west-1").policy(catalog.Policy{Weights: weights("us-west", 1)}),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 50},
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 50},
			},
		},
		{
			// v2 runs only in us-west-1, so its share cannot stay in the preferred cluster.
			name: "it holds for each version",
			in:   west1Health("hh").preferring("us-west-2").version("v2", "us-west/a h").split(allClusters, "checkout", 90, "v2", 10),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 90},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 10},
			},
		},
	})
}

func BenchmarkResolveWithASplit(b *testing.B) {
	clusters := []string{
		"asia-east/a " + healthLetters(10, 0, 10),
		"eu-central/a " + healthLetters(10, 0, 10),
		"us-west/a " + healthLetters(10, 0, 10),
	}
	for name, in := range map[string]Input{
		"without": world(clusters...),
		"with":    world(clusters...).version("v2", clusters...).split(allClusters, "checkout", 90, "v2", 10),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Resolve(in)
			}
		})
	}
}
