package locality

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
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
		s.Versions, s.Ports = map[traffic.Target]*catalog.Service{}, []catalog.Port{httpPort}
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

// split adds a split of port 80 from pairs of names and weights. cluster may be empty.
func (in Input) split(cluster string, pairs ...any) Input {
	s := traffic.Split{Port: 80, Cluster: cluster}
	for i := 0; i < len(pairs); i += 2 {
		s.Backends = append(s.Backends, traffic.Backend{Service: target(pairs[i].(string), "").Service, Cluster: cluster, Port: 80, Weight: uint32(pairs[i+1].(int))})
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
func endpointShares(res Resolution, key func(*Locality, *Endpoint) string) map[string]float64 {
	shares := map[string]float64{}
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

// destinations writes the percentages of the traffic as "VERSION CLUSTER/ZONE 90, ...".
func destinations(res Resolution) string {
	shares := endpointShares(res, func(l *Locality, e *Endpoint) string { return versionName(e) + " " + e.Cluster + "/" + l.Zone })
	var out []string
	for _, key := range slices.Sorted(maps.Keys(shares)) {
		out = append(out, fmt.Sprintf("%s %.0f", key, 100*shares[key]))
	}
	return strings.Join(out, ", ")
}

type destinationCase struct {
	name string
	in   Input
	want string
}

func checkDestinations(t *testing.T, cases []destinationCase) {
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			if got := destinations(Resolve(tt.in)); got != tt.want {
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
		})
	}
}

func twoRegions() Input { return world("eu-central/a hhh", "us-west/a hhh") }

func canaryIn(clusters ...string) Input {
	return twoRegions().version("v2", clusters...).split("", "checkout", 90, "v2", 10)
}

func TestVersionsFailOverByParentPolicy(t *testing.T) {
	both := func() Input { return canaryIn("eu-central/a h", "us-west/a h") }
	checkDestinations(t, []destinationCase{
		{"weights, not the numbers of endpoints, decide", both(), "checkout us-west-1/a 90, v2 us-west-1/a 10"},
		{"the canary fails over alone", canaryIn("eu-central/a h", "us-west/a u"), "checkout us-west-1/a 90, v2 eu-central-1/a 10"},
		{"the stable version fails over alone", world("eu-central/a h", "us-west/a u").version("v2", "us-west/a h").split("", "checkout", 90, "v2", 10),
			"checkout eu-central-1/a 90, v2 us-west-1/a 10"},
		{"an evacuation moves both", both().evacuate("us-west", 0), "checkout eu-central-1/a 90, v2 eu-central-1/a 10"},
		{"a drill of the parent moves both", both().drill("d", "us-west service shop/checkout", 40),
			"checkout eu-central-1/a 36, checkout us-west-1/a 54, v2 eu-central-1/a 4, v2 us-west-1/a 6"},
		{"failoverRegions holds for the canary", canaryIn("eu-central/a h").policy(catalog.Policy{FailoverRegions: []string{"us-west"}}), "checkout us-west-1/a 100"},
		{"a safety rule is evaluated for each version", world("asia-east/a h", "eu-central/a h", "us-west/a h").version("v2", "eu-central/a h", "us-west/a h").
			split("", "checkout", 90, "v2", 10).policy(catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}).evacuate("us-west", 0),
			"checkout eu-central-1/a 90, v2 us-west-1/a 10"},
	})
}

func TestVersionThatCannotServeGivesItsShareAway(t *testing.T) {
	checkDestinations(t, []destinationCase{
		{"unhealthy", canaryIn("us-west/a uu"), "checkout us-west-1/a 100"},
		{"not checked yet", canaryIn("us-west/a ?"), "checkout us-west-1/a 100"},
		{"scaled to zero", canaryIn("us-west/a"), "checkout us-west-1/a 100"},
		{"only in a region that is out", canaryIn("eu-central/a h").reach("eu-central", catalog.Out), "checkout us-west-1/a 100"},
		{"only in an evacuated region", canaryIn("us-west/a h").evacuate("us-west", 0), "checkout eu-central-1/a 100"},
		{"only in the scope of a partial drill", canaryIn("us-west/a h").drill("d", "us-west", 40),
			"checkout eu-central-1/a 38, checkout us-west-1/a 56, v2 us-west-1/a 6"},
		{"the stable version too", world("us-west/a uu").version("v2", "us-west/a h").split("", "checkout", 90, "v2", 10), "v2 us-west-1/a 100"},
		{"the parent serves if no backend can", twoRegions().version("v2", "us-west/a u").split("", "checkout", 0, "v2", 1), "checkout us-west-1/a 100"},
		{"in panic mode all keep their shares", world("us-west/a uu").version("v2", "us-west/a u").split("", "checkout", 90, "v2", 10),
			"checkout us-west-1/a 90, v2 us-west-1/a 10"},
	})
}

func TestRolloutDependsOnlyOnTheRegionOfTheClient(t *testing.T) {
	step := func(stable ...string) Input {
		return world("us-west/a").version("v1x", stable...).version("v2", "eu-central/a h", "us-west/a h").
			split("", "v1x", 1).split("", "v1x", 25, "v2", 75).rollout()
	}
	everywhere := func() Input { return step("eu-central/a h", "us-west/a h") }
	checkDestinations(t, []destinationCase{
		{"the step follows its clients", everywhere().evacuate("us-west", 0), "v1x eu-central-1/a 25, v2 eu-central-1/a 75"},
		{"other clients do not adopt it", everywhere().from("eu-central").reach("eu-central", catalog.Out), "v1x us-west-1/a 100"},
		{"a drill does not raise the canary's share", step("us-west/a h").drill("d", "us-west", 100), "v1x us-west-1/a 25, v2 eu-central-1/a 75"},
	})
}

func TestSplitOfAClusterDividesOnlyItsShare(t *testing.T) {
	// The parent has the pods of the primary in us-west-1, as Flagger arranges it.
	flagger := func(primary, canary string, weight int) Input {
		return world("eu-central/a hh", "us-west/a "+primary, "us-west/a hhhh").clusterNamed("us-west-2").
			version("primary", "us-west/a "+primary).version("v2", "us-west/b "+canary).split("us-west-1", "primary", 100-weight, "v2", weight)
	}
	alone := func(parent, primary, canary string, weight int) Input {
		return world("eu-central/a hh", "us-west/a "+parent).version("primary", "us-west/a "+primary).version("v2", "us-west/a "+canary).
			split("us-west-1", "primary", 100-weight, "v2", weight)
	}
	checkDestinations(t, []destinationCase{
		{"at rest", flagger("hhhh", "", 0), "checkout us-west-2/a 50, primary us-west-1/a 50"},
		{"during a step", flagger("hhhh", "hhhhhh", 20), "checkout us-west-2/a 50, primary us-west-1/a 40, v2 us-west-1/b 10"},
		{"the canary is not ready", flagger("hhhh", "u", 20), "checkout us-west-2/a 50, primary us-west-1/a 50"},
		{"an evacuation takes the canary too", flagger("hhhh", "h", 20).evacuate("us-west", 0), "checkout eu-central-1/a 100"},
		{"a drill of the cluster scales both", flagger("hhhh", "h", 20).drill("d", "us-west cluster us-west-1", 20),
			"checkout us-west-2/a 60, primary us-west-1/a 32, v2 us-west-1/b 8"},
		{"a drill of the canary's zone takes its share", flagger("hhhh", "h", 20).drill("d", "us-west/b", 100), "checkout us-west-2/a 50, primary us-west-1/a 50"},
		{"a dead primary fails over, and not to the canary", alone("uu", "uu", "h", 10), "checkout eu-central-1/a 100"},
		{"a dead parent does not matter once its backend has no weight", alone("uu", "uu", "h", 100), "v2 us-west-1/a 100"},
		{"dead backends fail over, and not to the parent", alone("hh", "hh", "u", 100), "checkout eu-central-1/a 100"},
		{"the canary is the last resort", alone("", "", "h", 10).reach("eu-central", catalog.Out), "v2 us-west-1/a 100"},
	})
	for _, l := range Resolve(alone("huuu", "huuu", "h", 10)).Priorities[0].Localities {
		for _, e := range l.Endpoints {
			if e.Weight > 0 && e.Health != catalog.Healthy {
				t.Errorf("%s gets traffic, although the other clusters prevent panic mode", e.Address)
			}
		}
	}
}

func TestBackendsWithTheSamePodsAreListedOnce(t *testing.T) {
	// Names of equal length have the same addresses, as Argo's two Services have at rest.
	res := Resolve(twoRegions().version("v1", "us-west/a hh").version("v2", "us-west/a h").split("", "v1", 80, "v2", 20))
	shares := endpointShares(res, func(_ *Locality, e *Endpoint) string { return e.Address.String() })
	got := fmt.Sprintf("%s %.2f %.2f", ladder(res), shares["10.2.0.0"], shares["10.2.0.1"])
	if want := "100[us-west/a 100] 0.60 0.40"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStandbyPrioritiesKeepTheSplit(t *testing.T) {
	res := Resolve(world("eu-central/a hh", "us-west/a h /b h").version("v2", "eu-central/a h", "us-west/a h").split("", "checkout", 90, "v2", 10))
	if got, want := ladder(res), "100[us-west/a 90, us-west/a 10] 0[us-west/b 0] 0[eu-central/a 0, eu-central/a 0]"; got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
	if far := res.Priorities[2].Localities; far[0].Configured != 900_000 || far[1].Configured != 100_000 || far[1].Version == nil {
		t.Errorf("got weights %d and %d in eu-central, want 90 %% and 10 %%", far[0].Configured, far[1].Configured)
	}
}

func TestBackendsOfARuleReplaceTheSplit(t *testing.T) {
	in := canaryIn("us-west/a h").version("admin", "eu-central/a h")
	admin := in.Service.Versions[target("admin", "")]
	admin.Backends[0].Set.Endpoints[0].Ports = map[string]uint16{"http": 9000}
	in.Backends = []traffic.Backend{{Service: traffic.Name(admin.Name)}}
	res := Resolve(in)
	if got := destinations(res); got != "admin eu-central-1/a 100" || res.Priorities[0].Localities[0].Endpoints[0].Port != 9000 {
		t.Errorf("got %s in %+v, want port 9000 of shop/admin", got, res.Priorities)
	}
	in.Backends[0].Port = 81
	if res := Resolve(in); !res.Empty() {
		t.Errorf("a backend without the port fell back to %s", destinations(res))
	}
}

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
		if follows := strings.Contains(destinations(res), "v2"); follows != (want == "") || !strings.Contains(res.Unsplit, want) {
			t.Errorf("got %s with the reason %q, want the reason %q", destinations(res), res.Unsplit, want)
		}
	}
}

func TestVersionsRampSeparately(t *testing.T) {
	var ramps Ramps
	step := func(in Input, after time.Duration) string {
		in.Ramp, _ = ramps.Step(epoch.Add(after), in)
		return destinations(Resolve(in))
	}
	const local = "checkout us-west-1/a 90, v2 us-west-1/a 10"
	step(twoRegions(), 0)
	if got := step(canaryIn("eu-central/a h", "us-west/a h"), time.Second); got != local {
		t.Errorf("a new version must not ramp, got %s", got)
	}
	step(canaryIn("eu-central/a h", "us-west/a u"), 2*time.Second)
	if got, want := step(canaryIn("eu-central/a h", "us-west/a h"), 3*time.Second), "checkout us-west-1/a 90, v2 eu-central-1/a 9, v2 us-west-1/a 1"; got != want {
		t.Errorf("got %s after the canary recovered, want %s", got, want)
	}
	if got := step(canaryIn("eu-central/a h", "us-west/a h"), time.Minute); got != local {
		t.Errorf("got %s after the ramp", got)
	}
}

func TestRemarksNameTheConfiguredAndAchievedShares(t *testing.T) {
	want := []string{
		"shop/checkout gets 100 % of the traffic instead of 90 %",
		"shop/v2 gets 0 % of the traffic instead of 10 %, because it has no ready endpoint",
	}
	if got := Remarks(Resolve(canaryIn("us-west/a u"))); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSafetySeesTheVersions(t *testing.T) {
	rule := catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}
	three := []string{"asia-east/a h", "eu-central/a h", "us-west/a h"}
	retired := world("us-west/a").version("v2", three...).split("", "v2", 1).policy(rule).drill("d", "us-west", 100)
	if j := Safety(retired); j.Drill == nil || j.Broken != "" || j.Regions != 2 {
		t.Errorf("the active version of a retired parent: got %+v", j)
	}
	small := func(change ...func(*catalog.DrillInForce)) Judgement {
		return Safety(world(three...).version("v2", three[1:]...).split("", "checkout", 9, "v2", 1).policy(rule).drill("d", "us-west", 100, change...))
	}
	const broken = "1 region serving, the policy asks for 2 (backend shop/v2)"
	if why, _ := small().SetAside("d"); why != "would leave "+broken {
		t.Errorf("got the reason %q for ignoring the drill", why)
	}
	if got := small(forced).Broken; got != broken {
		t.Errorf("got the broken rule %q for a forced drill", got)
	}
}

func TestOwnClusterComesFirstIfThePolicyPrefersIt(t *testing.T) {
	with := func(own string) Input {
		return world("eu-central/a h", "us-west/a "+own, "us-west/a hh").clusterNamed("us-west-2")
	}
	withoutPolicy := with("hh")
	withoutPolicy.Cluster = "us-west-1"
	checkDestinations(t, []destinationCase{
		{"without the policy", withoutPolicy, "checkout us-west-1/a 50, checkout us-west-2/a 50"},
		{"with it", with("hh").preferring("us-west-1"), "checkout us-west-1/a 100"},
		{"the other cluster's clients", with("hh").preferring("us-west-2"), "checkout us-west-2/a 100"},
		{"a client whose cluster is unknown", with("hh").preferring(""), "checkout us-west-1/a 50, checkout us-west-2/a 50"},
		{"traffic spills over by health", with("hu").preferring("us-west-1"), "checkout us-west-1/a 70, checkout us-west-2/a 30"},
		{"first to the cluster's other zones", with("u /b h").preferring("us-west-1"), "checkout us-west-1/b 100"},
		{"a drill of the cluster applies", with("hh").preferring("us-west-1").drill("d", "us-west cluster us-west-1", 25), "checkout us-west-1/a 75, checkout us-west-2/a 25"},
		{"weights of the region take precedence", with("hh").preferring("us-west-1").policy(catalog.Policy{Weights: weights("us-west", 1)}),
			"checkout us-west-1/a 50, checkout us-west-2/a 50"},
		{"it holds for each version", with("hh").preferring("us-west-2").version("v2", "us-west/a h").split("", "checkout", 90, "v2", 10),
			"checkout us-west-2/a 90, v2 us-west-1/a 10"},
	})
}

func BenchmarkResolveWithASplit(b *testing.B) {
	clusters := []string{"asia-east/a " + healthLetters(10, 0, 10), "eu-central/a " + healthLetters(10, 0, 10), "us-west/a " + healthLetters(10, 0, 10)}
	for name, in := range map[string]Input{
		"without": world(clusters...),
		"with":    world(clusters...).version("v2", clusters...).split("", "checkout", 90, "v2", 10),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Resolve(in)
			}
		})
	}
}
