package drill

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

// Severity is what a finding means for the start of a drill.
type Severity string

// The severities.
const (
	// Blocks means that the drill is unsafe, and starts only if it is forced.
	Blocks Severity = "blocks"
	// Warns means that the drill can start, but the operator should read the finding.
	Warns Severity = "warns"
)

// The codes of findings.
const (
	NoSuchScope       = "no-such-scope"       // the scope has no endpoints
	NothingLeft       = "nothing-left"        // a service has no available endpoint outside the scope
	NeedsPromotion    = "needs-promotion"     // a service's one writer is in the scope
	NowhereElse       = "nowhere-else"        // a service is in the scope only
	UnderMinRegions   = "under-min-regions"   // fewer regions than its policy asks for
	UnderMinEndpoints = "under-min-endpoints" // fewer endpoints than its policy asks for
	GateClosed        = "gate-closed"         // a gate that a policy names is closed or missing
	OtherDrill        = "other-drill"         // another drill overlaps
	RegionUnreachable = "region-unreachable"  // a real failure is in progress
	RegionEvacuated   = "evacuated"           // a region is evacuated
	Panics            = "panic"               // so few endpoints would be healthy that a real outage would cause panic mode
	Loads             = "load"                // a region would get at least twice its load
	Unconfirmed       = "unconfirmed"         // isolated clients would get stale endpoints
	NoXDSTraffic      = "no-xds-traffic"      // no client would notice a fault
)

// Finding is something that would break, or that an operator should know.
type Finding struct {
	Code     string   `json:"code"`
	Severity Severity `json:"severity"`
	// Subject is the service, region, gate or drill that the finding is about.
	Subject string `json:"subject"`
	// Count is the number of services with the same finding. Subject then names some of them.
	Count int    `json:"count,omitempty"`
	Found string `json:"found"`
	// Do is the advice for the operator.
	Do string `json:"do"`
}

// String returns the finding as one sentence.
func (f Finding) String() string { return f.Subject + ": " + f.Found }

// Unsafe returns the text of the findings that block a drill.
func Unsafe(findings []Finding) []string {
	var out []string
	for _, f := range findings {
		if f.Severity == Blocks {
			out = append(out, f.String())
		}
	}
	return out
}

// Check returns the current findings for a drill, before it starts or while it runs. Unlike
// [MakePlan], it skips the warnings that need resolutions, so it is cheap enough to call twice a
// second. A forced drill is checked like any other.
func Check(w World, d catalog.Drill) []Finding {
	ev := newEvaluator(&w, d)
	ev.clientRegions = nil // without client regions, no service is resolved
	for _, s := range w.Services {
		if ev.concerns(s) {
			ev.add(s)
		}
	}
	return ev.findings()
}

// loadWarningFactor is the factor by which a region's load must grow for a plan to warn about it.
const loadWarningFactor = 2.0

type ruleResult struct {
	code  string // the code of the rule that would be broken, or ""
	found string
}

// rules checks a service's safety rules. It evaluates the drill as if it were forced, so that it can
// report what would be left.
func (ev *evaluator) rules(s *catalog.Service) ruleResult {
	if ev.drill.Kind == catalog.DrillIsolate || ev.drill.Kind == catalog.DrillFault {
		return ruleResult{} // these kinds take no endpoints away
	}
	safety := locality.Safety(locality.Input{Service: s, Conditions: ev.forced})
	// The service ignores the drill although it is forced, typically because no available endpoint would be left. Find out why.
	if why, skipped := safety.SetAside(ev.drill.ID); skipped && safety.Drill == nil {
		backends := locality.AllBackends(s)
		if s.Primary != nil && !hasEndpointsOutside(s.WithoutStandbys().Backends, ev.drill.Scope) {
			return ruleResult{NeedsPromotion, "the drill would skip it, because it " + whatif.NeedsPromotion(s.Primary)}
		}
		if !hasEndpointsOutside(backends, ev.drill.Scope) {
			return ruleResult{NowhereElse, "it has no endpoints outside the scope, so the drill would skip it"}
		}
		if !locality.CanTunnel(s) && !hasEndpointsOutside(locality.InOwnNetwork(backends, ev.forced.Topology), ev.drill.Scope) {
			return ruleResult{NowhereElse, "its other endpoints are in other networks, and gateways cannot carry its traffic, so the drill would skip it"}
		}
		return ruleResult{NothingLeft, "it " + why + ", so the drill would skip it"}
	}
	switch {
	case safety.Broken == "" || safety.Drill == nil:
		return ruleResult{}
	case uint64(safety.Regions) < uint64(safety.Rule.MinRegions):
		return ruleResult{UnderMinRegions, "it would leave " + safety.Broken}
	}
	return ruleResult{UnderMinEndpoints, "it would leave " + safety.Broken}
}

// hasEndpointsOutside reports whether the clusters have endpoints outside the scope, healthy or not. A service
// without any cannot fail over at all. The plan mentions that, but it does not abort a drill.
func hasEndpointsOutside(backends []catalog.Backend, scope catalog.Scope) bool {
	for _, b := range backends {
		isOutside := func(e catalog.Endpoint) bool { return !scope.Contains(b.Region, b.Set.Cluster, e.Zone) }
		if b.Set != nil && slices.ContainsFunc(b.Set.Endpoints, isOutside) {
			return true
		}
	}
	return false
}

// gatesOf returns the gates (locks that operators open for drills) that a service's policy requires to be open.
func gatesOf(c *catalog.Conditions, name catalog.ServiceName) []string {
	if p, _ := c.Policy(name); p.Safety != nil {
		return p.Safety.Gates
	}
	return nil
}

// findings returns all findings, blocking ones first.
func (ev *evaluator) findings() []Finding {
	out := slices.Concat(ev.scope(), ev.overlappingDrills(), ev.regions(), ev.closedGates(), ev.brokenRules(),
		ev.isolation(), ev.panicsAndLoads(), ev.unreachedFault(), ev.overloads(), ev.crowded(), ev.dependencies())
	slices.SortStableFunc(out, func(a, b Finding) int {
		return strings.Compare(string(a.Severity), string(b.Severity)) // "blocks" sorts before "warns"
	})
	return out
}

// scope reports a scope that does not exist or is empty.
func (ev *evaluator) scope() []Finding {
	s := ev.drill.Scope
	missing := func(what, advice string) []Finding {
		return []Finding{{Code: NoSuchScope, Severity: Blocks, Subject: s.String(), Found: what, Do: advice}}
	}
	isDrilled := func(service *catalog.Service) bool { return service.Name == s.Service }
	regions := ev.world.Conditions.Regions()
	switch region, isCluster := ev.world.Conditions.ClusterRegion[s.Region]; {
	case isCluster && !slices.Contains(regions, s.Region):
		return missing("that is a cluster, and not a region", "name the region "+region+", and pass --cluster "+s.Region)
	case !slices.Contains(regions, s.Region):
		return missing("there is no such region", "choose one of "+strings.Join(firstNames(regions), ", "))
	case s.Cluster != "" && ev.world.Conditions.ClusterRegion[s.Cluster] != s.Region:
		return missing("the region has no such cluster", "list the clusters with: federator status")
	case ev.affected > 0:
		return nil
	case s.Service != (catalog.ServiceName{}) && !slices.ContainsFunc(ev.world.Services, isDrilled):
		return missing("there is no such service", "list the services with: federator services")
	case ev.drill.Kind == catalog.DrillIsolate:
		return nil // an isolation cuts off replicas, so it has an effect even without services
	}
	return missing("it has no endpoints, so the drill would have no effect",
		"see where services run with: federator services, federator endpoints NAMESPACE/NAME")
}

func (ev *evaluator) overlappingDrills() []Finding {
	var out []Finding
	preempted := ev.world.GivingWay(ev.drill)
	for _, o := range ev.world.overlapping(ev.drill) {
		f := Finding{Code: OtherDrill, Severity: Blocks, Subject: "drill " + o.ID,
			Found: fmt.Sprintf("it is %s, and its scope %s overlaps with this drill", o.State, o.Scope),
			Do:    "wait until it ends, or stop it: federator drill stop " + o.ID}
		if o.Schedule != "" && ev.drill.Schedule == "" {
			f.Severity, f.Do = Warns, "nothing"
			f.Found += "; it is a scheduled drill and would be stopped"
		}
		if slices.ContainsFunc(preempted, func(g catalog.DrillView) bool { return g.ID == o.ID }) {
			resource := strings.TrimPrefix(o.Actor, catalog.FromKubernetes)
			f.Severity, f.Do = Warns, "nothing"
			f.Found += "; a Drill resource in Kubernetes started it (" + resource + "), and it would be stopped"
		}
		out = append(out, f)
	}
	return out
}

// regions finds real failures, and evacuations. If the local region is isolated, one finding stands for all unreachable regions.
func (ev *evaluator) regions() []Finding {
	c := ev.before
	drilledRegion := ev.drill.Scope.Region
	var out []Finding
	if c.Isolated {
		out = append(out, Finding{Code: RegionUnreachable, Severity: Blocks, Subject: "region " + c.Region,
			Found: "it is cut off from every other region", Do: "find the cause before you run a drill: federator status"})
	}
	for _, name := range c.Regions() {
		if reach := c.Reach[name]; reach != catalog.Reachable && !c.Isolated {
			f := Finding{Code: RegionUnreachable, Severity: Blocks, Subject: "region " + name,
				Found: "it is " + reach.String() + ", seen from " + c.Region,
				Do:    "fix that first; only if the region is permanently lost, run federator region delete " + name}
			if name == drilledRegion { // only warn, because drilling a region that has already failed does no harm
				f.Severity = Warns
			}
			causedByDrill := name == drilledRegion && ev.drill.Kind == catalog.DrillIsolate && ev.drill.State == catalog.DrillRunning
			if !causedByDrill {
				out = append(out, f)
			}
		}
		if ev.world.isEvacuated(name) {
			found := "it is evacuated, so it cannot take over any traffic"
			if name == drilledRegion {
				found = "it is already evacuated, so the drill would move little or no traffic"
			}
			out = append(out, Finding{Code: RegionEvacuated, Severity: Warns, Subject: "region " + name, Found: found,
				Do: "stop the evacuation first: federator evacuate " + name + " --stop"})
		}
	}
	return out
}

// closedGates reports required gates that are closed or missing.
func (ev *evaluator) closedGates() []Finding {
	servicesByGate := map[string]int{}
	for _, v := range ev.effects {
		for _, g := range v.requiredGates {
			servicesByGate[g] += v.group.Count
		}
	}
	var out []Finding
	for _, name := range slices.Sorted(maps.Keys(servicesByGate)) {
		gate, exists := ev.world.Gates[name]
		f := Finding{Code: GateClosed, Severity: Blocks, Subject: "gate " + name}
		requirement := fmt.Sprintf("; it must be open for %s", brief.Count(servicesByGate[name], "service"))
		switch {
		case !exists:
			f.Found = "it does not exist, so it is closed" + requirement
			f.Do = "ask an admin to write a DrillGate named " + name + ", and to run: federator apply -f FILE"
		case gate.OpenUntil.After(ev.world.Now):
			continue
		default:
			f.Found = "it is closed" + requirement
			f.Do = fmt.Sprintf("ask %s to open it: federator drill gate open %s --for 1h", strings.Join(firstNames(gate.Operators), " or "), name)
		}
		out = append(out, f)
	}
	return out
}

// brokenRules finds services whose rules the drill would break.
func (ev *evaluator) brokenRules() []Finding {
	advice := map[string]string{
		NeedsPromotion:    "switch its primary separately; see: federator promote --help",
		NowhereElse:       "run it in another region too, or drill single services with --service",
		NothingLeft:       "fix the unhealthy endpoints outside the scope, run it in another region too, or drill single services with --service",
		UnderMinRegions:   "run it in another region too, or change the safety rules in its policy",
		UnderMinEndpoints: "add endpoints in the other regions, or change the safety rules in its policy",
	}
	out := ev.gather(Blocks, advice, func(v *effect) (string, string) { return v.ruleResult.code, v.ruleResult.found })
	// A drill skips services that run only in its scope. That does not block it if it affects other
	// services too.
	isSkipped := func(code string) bool { return code == NowhereElse || code == NeedsPromotion }
	affectsOthers := slices.ContainsFunc(ev.effects, func(v *effect) bool { return !isSkipped(v.ruleResult.code) })
	for i := range out {
		if isSkipped(out[i].Code) && affectsOthers {
			out[i].Severity = Warns
		}
	}
	return out
}

// panicsAndLoads reports panic mode and load increases, which require resolving the services.
func (ev *evaluator) panicsAndLoads() []Finding {
	if len(ev.clientRegions) == 0 { // called by Check
		return nil
	}
	advice := map[string]string{
		Panics: "check the remaining endpoints: federator check",
		Loads:  "make sure that the region has enough capacity, or shorten the drill",
	}
	panics := ev.gather(Warns, advice, func(v *effect) (string, string) {
		for _, c := range v.group.Clients {
			if c.Panic {
				return Panics, "too few of the remaining endpoints are healthy, so the drill may overload those, and a real outage would cause panic mode"
			}
		}
		return "", ""
	})
	var out []Finding
	for _, l := range ev.forecast(ev.groups()) {
		if f := l.Factor(); f >= loadWarningFactor && !l.Drilled {
			found := fmt.Sprintf("it would get %.1f times its current load of the affected services", f)
			if l.Place == ev.drill.Scope.Region {
				found = "the rest of " + found
			}
			out = append(out, Finding{Code: Loads, Severity: Warns, Subject: "region " + l.Place, Found: found, Do: advice[Loads]})
		}
	}
	return append(panics, out...)
}

// isolation reports the services for which an isolated region would serve stale endpoints.
func (ev *evaluator) isolation() []Finding {
	if ev.insideIsolation == nil {
		return nil
	}
	advice := map[string]string{Unconfirmed: "ignore this if it is what you want to test; otherwise run the service in that region too"}
	return ev.gather(Warns, advice, func(v *effect) (string, string) {
		for _, c := range v.group.Clients {
			if c.Region == ev.drill.Scope.Region && c.Stale {
				return Unconfirmed, "it has no endpoints in the region, so clients there would get the last known endpoints of other regions"
			}
		}
		return "", ""
	})
}

// unreachedFault warns of a fault that no measured request would meet.
func (ev *evaluator) unreachedFault() []Finding {
	s := ev.drill.Scope
	calledByCheck := len(ev.clientRegions) == 0
	if ev.drill.Kind != catalog.DrillFault || calledByCheck || ev.affected == 0 || ev.world.Traffic[s.Service][s.Region] > 0 {
		return nil
	}
	return []Finding{{Code: NoXDSTraffic, Severity: Warns, Subject: "service " + s.Service.String(),
		Found: "no xDS client in " + s.Region + " reports requests to it, so the fault may have no effect",
		Do:    "list the clients with: federator xds clients"}}
}

// gather makes one finding of all services for which classify returns the same result. An empty code means none.
func (ev *evaluator) gather(severity Severity, advice map[string]string, classify func(*effect) (code, found string)) []Finding {
	type same struct{ code, found string }
	var order []same
	services := map[same][]string{}
	for _, v := range ev.effects {
		code, found := classify(v)
		if code == "" {
			continue
		}
		k := same{code, found}
		if services[k] == nil {
			order = append(order, k)
		}
		services[k] = append(services[k], v.group.Services...)
	}
	var out []Finding
	for _, k := range order {
		names := services[k]
		slices.Sort(names)
		subject := "service " + names[0]
		if len(names) > 1 {
			subject = fmt.Sprintf("%d services (%s)", len(names), strings.Join(firstNames(names), ", "))
		}
		out = append(out, Finding{Code: k.code, Severity: severity, Subject: subject, Count: len(names), Found: k.found, Do: advice[k.code]})
	}
	return out
}

func firstNames(names []string) []string {
	const few = 5
	if len(names) <= few {
		return names
	}
	return append(slices.Clone(names[:few]), "...")
}
