package whatif

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/test/support/suite"
)

const (
	// reactionTime is how long after a loss requests may fail. Failures are detected after 3 s, and load reports take 10 s.
	reactionTime = 15 * time.Second
	// tolerated is the share of failed requests that rounding explains.
	tolerated = 0.001
)

// The ways in which a place is lost.
const (
	onlyServers  = "only the servers"
	withClients  = "with its clients"
	controlPlane = "only the control plane"
	restart      = "the replica restarts"
)

// The ways in which a policy knows the demand of plain clients.
const declared, queried, unknown = "declared", "queried", "unknown"

// TestPredictionMatchesTheEvent asks what a loss would do, causes it, and watches for five minutes. To replay one seed, pass
// -run 'TestPredictionMatchesTheEvent/seed_17$'.
func TestPredictionMatchesTheEvent(t *testing.T) {
	seeds := 10
	if suite.Full.Selected() {
		seeds = 1000
	}
	verdicts, failures := map[string]int{}, map[string]int{}
	for seed := range 1000 {
		// In these, a region that underestimates the demand of its plain clients is overloaded.
		if seed >= seeds && !slices.Contains([]int{246, 359, 625}, seed) {
			continue
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				verdict, fails := predictAndCause(t, rand.New(rand.NewPCG(uint64(seed), 98)))
				verdicts[verdict]++
				if fails {
					failures[verdict]++
				}
			})
		})
	}
	for _, verdict := range []string{OK, Unknown, Overloaded, Broken} {
		t.Logf("%s: %d runs, in %d of which requests failed", verdict, verdicts[verdict], failures[verdict])
	}
	if total := verdicts[OK] + verdicts[Unknown] + verdicts[Overloaded] + verdicts[Broken]; total >= 50 && verdicts[OK] < total/4 {
		t.Errorf("only %d of %d verdicts are ok, so the test proves little", verdicts[OK], total)
	}
}

// predictAndCause returns the verdict on a random loss, and whether requests then failed. The verdict is empty if no endpoint is lost.
func predictAndCause(t *testing.T, random *rand.Rand) (verdict string, fails bool) {
	f, evidence := drawFederation(t, random)
	f.start()
	defer f.close()
	f.run(30 * time.Second)
	if evidence == queried { // a region that overflows approaches its demand in steps
		f.run(5 * time.Minute)
	}
	before := f.run(10 * time.Second)

	region := pick(random, f.regions)
	place, lost := catalog.Scope{Region: region.name}, region.zones
	how := pick(random, []string{onlyServers, onlyServers, withClients, withClients, withClients, controlPlane, restart})
	if len(lost) > 1 && (how == onlyServers || how == withClients) && random.IntN(2) == 0 {
		lost = []*simZone{pick(random, lost)}
		place.Zone = lost[0].Zone
	}
	asked := pick(random, f.regions).catalog
	world := World{Services: asked.Services(), Conditions: asked.Conditions()}
	world.Callers = &ledger.Look{Conditions: world.Conditions, View: f.served(t.Context())}
	if !slices.ContainsFunc(f.regions, func(r *simRegion) bool { return r.lookedUp(t.Context(), time.Time{}) != nil }) {
		seeing(&list{Endpoints: reportsOf(world.Services[0])})(&world) // the machines see no plain client
	}
	analysis := Analyze(world, []Outage{{place}}, catalog.ServiceName{})
	verdict = analysis.GetLosses()[0].GetVerdict()

	after := f.lose(random, region, lost, how)
	fails = after.failed > tolerated*after.sent
	report := func(problem string) {
		t.Errorf("%s: %s is lost (%s), the demand of plain clients is %s, and %.2f %% fail, or %.2f %% without a capacity\n%s",
			problem, place, how, evidence, 100*after.failed/after.sent, 100*after.failedPlainly/after.sent, f)
	}
	isKnown := evidence != unknown
	switch {
	case how == controlPlane || how == restart:
		// With two regions, the other one is then isolated, and keeps all its traffic.
		if isolates := how == controlPlane && len(f.regions) == 2; fails && isKnown && before.failed < tolerated*before.sent && !isolates {
			report("requests fail although no endpoint has")
		}
		return "", fails
	case verdict == OK && fails:
		report("the verdict was ok")
	case isKnown && !f.unchecked && after.failed > after.failedPlainly+5*tolerated*after.sent:
		report("the capacity does harm")
	}
	return verdict, fails
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func drawFederation(t *testing.T, random *rand.Rand) (f *simFederation, evidence string) {
	f = &simFederation{t: t, unchecked: random.IntN(20) == 0}
	evidence = pick(random, []string{declared, declared, queried, queried, unknown})
	capacity := &catalog.Capacity{RequestsPerEndpoint: declaredRate, UnreportedDemand: map[string]uint32{}}
	utilization := 0.15 + 0.55*random.Float64()
	var names []string
	for i := range 2 + random.IntN(4) {
		r := &simRegion{f: f, name: fmt.Sprint("r", i), position: time.Duration(50*i+random.IntN(40)) * time.Millisecond}
		f.regions = append(f.regions, r)
		names = append(names, r.name)
		perEndpoint := declaredRate * utilization * pick(random, []float64{0, 0.5, 1, 1, 1, 1.5, 2.5})
		plainShare := pick(random, []float64{0, 0.3, 1, 1})
		var plain float64
		for zone := range 1 + random.IntN(3) {
			z := &simZone{Locality: catalog.Locality{Region: r.name, Zone: string(rune('a' + zone))}, endpoints: 1 + random.IntN(6)}
			if !f.unchecked && random.IntN(6) == 0 {
				z.failed = random.IntN(z.endpoints)
				z.knownFailed = z.failed
			}
			z.plain = plainShare * perEndpoint * float64(z.endpoints)
			z.reporting = math.Floor((1 - plainShare) * perEndpoint * float64(z.endpoints))
			plain += z.plain
			r.zones = append(r.zones, z)
		}
		if evidence == declared && plain > 0 {
			capacity.UnreportedDemand[r.name] = uint32(math.Ceil(plain))
		}
	}
	if evidence == queried {
		capacity.Load = &catalog.LoadQuery{Prometheus: "main", Query: "sum(rate(requests[1m]))"}
	}
	if evidence != unknown || random.IntN(3) > 0 {
		f.policy.Capacity = capacity
	}
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	switch random.IntN(8) {
	case 0:
		f.policy.RegionOrder = names
	case 1:
		f.policy.RegionGroups = [][]string{names[:2]}
	case 2:
		f.policy.Weights = map[string]uint32{names[0]: 1, names[1]: 3}
	case 3:
		f.policy.OverprovisioningPercent = pick(random, []uint32{100, 200})
	case 4:
		f.policy.FailoverRegions = names[:1+random.IntN(2)]
	}
	return f, evidence
}

// lose causes a loss, and returns the traffic of five minutes after the [reactionTime].
func (f *simFederation) lose(random *rand.Rand, region *simRegion, lost []*simZone, how string) outcome {
	isWhole := len(lost) == len(region.zones)
	switch how {
	case restart:
		region.stop()
		during := f.run(2 * time.Second)
		region.start()
		after := f.run(20 * time.Second) // short, so that a few bad seconds count
		return outcome{during.sent + after.sent, during.failed + after.failed, during.failedPlainly + after.failedPlainly}
	case controlPlane:
		region.stop()
		region.reach = catalog.ControlPlaneLost
	case withClients:
		f.moveUsers(random, region, lost)
		if isWhole {
			region.stop()
			region.reach = catalog.Out
		}
		fallthrough
	case onlyServers:
		for _, z := range lost {
			z.failed = z.endpoints
			if !f.unchecked || isWhole {
				z.knownFailed = z.failed
			}
		}
	}
	f.run(3 * time.Second)
	f.detect()
	f.run(reactionTime - 3*time.Second)
	return f.run(5 * time.Minute)
}

// moveUsers sends the users of lost zones to the rest of their region, or else to one or both of the two nearest regions.
func (f *simFederation) moveUsers(random *rand.Rand, region *simRegion, lost []*simZone) {
	f.mu.Lock()
	defer f.mu.Unlock()
	destinations := []*simRegion{region}
	if len(lost) == len(region.zones) {
		destinations = slices.SortedFunc(slices.Values(f.regions), func(a, b *simRegion) int {
			return cmp.Compare(region.distanceTo(a), region.distanceTo(b))
		})
		destinations = destinations[1:min(len(destinations), 2+random.IntN(2))]
	}
	for _, from := range lost {
		for _, to := range destinations {
			zones := slices.DeleteFunc(slices.Clone(to.zones), func(z *simZone) bool { return z == from })
			working := 0
			for _, z := range zones {
				working += z.endpoints - z.failed
			}
			for _, z := range zones {
				share := float64(z.endpoints-z.failed) / float64(working*len(destinations))
				z.reporting += math.Floor(from.reporting * share)
				z.plain += from.plain * share
			}
		}
		from.reporting, from.plain = 0, 0
	}
}

func (f *simFederation) String() string {
	text := fmt.Sprintf("%+v, %+v\n", f.policy, f.policy.Capacity)
	received, _ := f.deliver(func(z *simZone) []route { return z.routes })
	for _, z := range f.zones() {
		text += fmt.Sprintf("%s: %d of %d endpoints get %.0f; its clients report %.0f and send %.0f more\n",
			z, z.endpoints-z.failed, z.endpoints, received[z], z.reporting, z.plain)
	}
	for _, r := range f.regions {
		if !r.down {
			return text + fmt.Sprint(r.catalog.Service(simulated).Demand)
		}
	}
	return text
}
