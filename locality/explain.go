package locality

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// StepKind is what a [Step] is about.
type StepKind string

// The kinds of step, in the order in which [Explain] gives them.
const (
	StepContext  StepKind = "context"  // what the decision was based on
	StepVersion  StepKind = "version"  // a backend of a split and its share
	StepIgnored  StepKind = "ignored"  // an exclusion that was ignored
	StepPriority StepKind = "priority" // a priority and its load
	StepLocality StepKind = "locality" // a locality in it
	StepEndpoint StepKind = "endpoint" // an endpoint that does not serve
	StepOmitted  StepKind = "omitted"  // a locality that is left out
	StepOutcome  StepKind = "outcome"  // what holds for the answer as a whole
)

// Step describes one inclusion or exclusion.
type Step struct {
	Kind StepKind
	// Locality is the region or region/zone that the step is about, if any.
	Locality string
	Text     string
}

// maxNamed limits how many endpoints of one locality are named one by one.
const maxNamed = 10

// Explain lists the reasons for a resolution, with one step for each inclusion and exclusion. The
// text is for people, and may change.
func Explain(res Resolution) []Step {
	e := explainer{res: res}
	e.context()
	e.trafficRules()
	e.capacity()
	for _, o := range res.Ignored {
		e.addStep(StepIgnored, o.String(), "%s", e.ignored(o))
	}
	for i := range res.Priorities {
		e.priority(i)
	}
	e.lanelessEndpoints()
	for _, o := range res.Omitted {
		e.addStep(StepOmitted, o.String(), "%s omitted: %s", o, e.cause(o))
	}
	e.outcome()
	return e.steps
}

// Remarks returns the facts that the shares and omissions of a resolution do not show: the policy's
// settings, ignored exclusions, why the state is stale, and why no endpoint gets traffic. The text
// is for people, and may change.
func Remarks(res Resolution) []string {
	e := explainer{res: res}
	if settings := e.policySettings(); settings != "" {
		e.addStep(StepContext, "", "policy %s%s%s", res.Policy, e.policyOrigin(), settings)
	}
	if s := e.res.in.Service; s != nil && s.Primary != nil {
		e.addStep(StepContext, s.Primary.Serving, "the service has one writer, so only the servers that pass their check in its primary region "+
			"get traffic; that is now %s", cmp.Or(s.Primary.Serving, "none"))
	}
	e.pinAndIsolation()
	e.trafficRules()
	e.capacity()
	for _, o := range res.Ignored {
		e.addStep(StepIgnored, o.String(), "%s", e.ignored(o))
	}
	for i := range res.Priorities {
		for j := range res.Priorities[i].Localities {
			if l := &res.Priorities[i].Localities[j]; l.Stale {
				e.addStep(StepLocality, l.Region, "%s is stale: %s", l.Region, e.staleness(l))
			}
		}
	}
	e.lanelessEndpoints()
	e.noEndpoints()
	var out []string
	for _, s := range e.steps {
		if !slices.Contains(out, s.Text) { // the zones of a stale region all produce the same remark
			out = append(out, s.Text)
		}
	}
	return out
}

type explainer struct {
	res   Resolution
	steps []Step
}

func (e *explainer) addStep(kind StepKind, at, format string, args ...any) {
	e.steps = append(e.steps, Step{kind, at, fmt.Sprintf(format, args...)})
}

// conditions returns the resolution's conditions, which are empty for a Resolution that Resolve did not create.
func (e *explainer) conditions() *catalog.Conditions {
	if e.res.in.Conditions == nil {
		return &catalog.Conditions{}
	}
	return e.res.in.Conditions
}

func (e *explainer) policy() catalog.Policy { return e.conditions().Policies.Get(e.res.Policy) }

func (e *explainer) context() {
	c := e.conditions()
	e.addStep(StepContext, e.res.Client.String(), "the client is at %s; region %s answers", e.res.Client, c.Region)
	if e.res.Policy == "" {
		e.addStep(StepContext, "", "no policy applies, so the built-in defaults are used")
	} else {
		e.addStep(StepContext, "", "policy %s%s applies%s", e.res.Policy, e.policyOrigin(), e.policySettings())
	}
	e.pinAndIsolation()
	if d := e.res.Drill; d != nil {
		at := omissionOf(d.Scope, Drilled, d.Share).String()
		e.addStep(StepContext, at, "drill %s takes %s of the traffic of %s away", d.ID, percent(d.Share), at)
	}
}

func (e *explainer) pinAndIsolation() {
	if e.res.in.Pin != "" {
		e.addStep(StepContext, e.res.in.Pin, "the name asks for region %s only", e.res.in.Pin)
	}
	if c := e.conditions(); c.Isolated {
		e.addStep(StepContext, c.Region, "this region is isolated: no other region answers, so the fault is probably here. "+
			"%s is preferred, and the state of the other regions may be out of date", c.Region)
	}
}

// policyOrigin says which cluster the policy comes from, if it is not an operator's.
func (e *explainer) policyOrigin() string {
	o, ok := e.conditions().PolicyOrigins.Lookup(e.res.Policy)
	if !ok {
		return ""
	}
	return fmt.Sprintf(" (ResolutionPolicy %s of cluster %s)", o.Name, o.Cluster)
}

func (e *explainer) policySettings() string {
	p := e.policy()
	var settings []string
	add := func(format string, args ...any) { settings = append(settings, fmt.Sprintf(format, args...)) }
	if order, ok := p.RegionOrderFrom[e.res.Client.Region]; ok {
		add("region order from %s: %s", e.res.Client.Region, strings.Join(order, ", "))
	} else if len(p.RegionOrder) > 0 {
		add("region order %s", strings.Join(p.RegionOrder, ", "))
	}
	if p.HasFixedOrder() {
		add("that order comes before the client's own region")
	}
	if len(p.Weights) > 0 {
		add("weights %s", weightList(p.Weights))
	}
	settings = append(settings, sharingSettings(p)...)
	if len(p.FailoverRegions) > 0 {
		add("only %s may serve", strings.Join(p.FailoverRegions, ", "))
	}
	if p.OverprovisioningPercent != 0 {
		add("overprovisioning %d %%", p.OverprovisioningPercent)
	}
	if p.PanicThresholdPercent != nil {
		add("panic threshold %d %%", *p.PanicThresholdPercent)
	}
	if p.Ramp != nil {
		add("ramp %s", time.Duration(*p.Ramp))
	}
	if s := p.Safety; s != nil && s.MinRegions > 0 {
		add("at least %s serving", brief.Count(int(s.MinRegions), "region"))
	}
	if s := p.Safety; s != nil && s.MinEndpointsPercent > 0 {
		add("at least %d %% of all endpoints serving", s.MinEndpointsPercent)
	}
	if _, hasDefault := e.conditions().Policies.Lookup(catalog.DefaultPolicy); hasDefault && p.Inherit != nil && *p.Inherit {
		add("its unset fields come from policy default")
	}
	if len(settings) == 0 {
		return ""
	}
	return ": " + strings.Join(settings, "; ")
}

// weightList writes weights as "eu-central 10, us-west 90".
func weightList(weights map[string]uint32) string {
	var list []string
	for _, at := range slices.Sorted(maps.Keys(weights)) {
		list = append(list, fmt.Sprintf("%s %d", at, weights[at]))
	}
	return strings.Join(list, ", ")
}

func (e *explainer) priority(i int) {
	p := &e.res.Priorities[i]
	healthy, degraded, total := 0, 0, 0
	for j := range p.Localities {
		healthy += p.Localities[j].Healthy
		degraded += p.Localities[j].Degraded
		total += p.Localities[j].Total - p.Localities[j].uncounted()
	}
	text := fmt.Sprintf("priority %d gets %s: %d of %d endpoints healthy", i, shareOfTraffic(p.Load*(Unit/100)), healthy, total)
	if degraded > 0 {
		text += fmt.Sprintf(", %d degraded", degraded)
	}
	text += fmt.Sprintf(", enough for %d %%", p.Health)
	if p.DegradedLoad > 0 {
		text += fmt.Sprintf("; %d %% goes to degraded endpoints", p.DegradedLoad)
	}
	if p.Weighted {
		text += fmt.Sprintf("; shared by weights %s from policy %s", weightList(e.policy().Weights), e.res.Policy)
	}
	if !p.Weighted && p.Localities[0].Region != p.Localities[len(p.Localities)-1].Region {
		text += "; its regions share it by their available endpoints"
	}
	if p.Panic {
		text += "; panic: too few endpoints are available in this priority and overall, so those that fail their check get traffic too"
	}
	e.addStep(StepPriority, "", "%s", text)
	for j := range p.Localities {
		e.locality(p, &p.Localities[j])
	}
}

func (e *explainer) locality(p *Priority, l *Locality) {
	text := fmt.Sprintf("%s%s gets %s", l, l.qualifier(), shareOfTraffic(l.Weight))
	if p.Weighted {
		text += ": weights from policy " + e.res.Policy
	} else {
		text += ": " + e.reason(l)
	}
	uncounted := l.uncounted()
	text += fmt.Sprintf("; %d of %d endpoints healthy", l.Healthy, l.Total-uncounted)
	if uncounted > 0 {
		text += fmt.Sprintf(", not counting %d that start or stop", uncounted)
	}
	if remote := l.Remote(); remote != nil {
		text += "; in network " + remote.Network + ", reached through gateways"
	}
	if len(p.Localities) > 1 {
		text += fmt.Sprintf("; has %s of the weight of its priority", percent(l.Configured))
	}
	if l.Admitted < Unit {
		text += fmt.Sprintf("; ramping up: %s of its healthy capacity is admitted so far", percent(l.Admitted))
	}
	if l.Stale {
		text += "; stale: " + e.staleness(l)
	}
	e.addStep(StepLocality, l.String(), "%s", text)
	e.endpoints(l)
}

func (e *explainer) reason(l *Locality) string {
	if l.OwnCluster {
		return "the traffic policy prefers the client's own cluster"
	}
	switch l.Why {
	case SameZone:
		return "the client's own zone"
	case SameRegion:
		return "the client's own region"
	case ByPolicy:
		return "region order from policy " + e.res.Policy
	case ByMeasurement:
		_, from := e.conditions().DistancesFrom(e.res.Client.Region)
		if l.Region == from {
			return "the region that answers"
		}
		return fmt.Sprintf("measured %s from %s", l.RTT.Round(100*time.Microsecond), from)
	}
	return "ordered by name, because no policy ranks it and its round-trip time is unknown"
}

func (e *explainer) staleness(l *Locality) string {
	c := e.conditions()
	switch reach := c.Reach[l.Region]; {
	case reach >= catalog.ControlPlaneLost && probesGateways(e.res.in.Service, l.Region): // ControlPlaneLost or Out
		return "its replicas are unreachable, so this replica probes its gateways"
	case reach == catalog.Out:
		return "neither replicas nor endpoints answer, so this is the last known state"
	case reach == catalog.ControlPlaneLost:
		return "its replicas are unreachable but its endpoints answer, so this is the last known state"
	case c.Isolated && l.Region != c.Region:
		return "this region is isolated, so this is the last known state"
	}
	return "the region or its source cannot confirm the state now"
}

// endpoints adds a step for each endpoint that gets no traffic, up to maxNamed.
func (e *explainer) endpoints(l *Locality) {
	idle := 0
	for i := range l.Endpoints {
		ep := &l.Endpoints[i]
		if ep.Weight > 0 {
			continue
		}
		if idle++; idle <= maxNamed {
			e.addStep(StepEndpoint, l.String(), "%s (%s, cluster %s) not used: %s", ep.ID, ep.AddressInOwnNetwork().Addr(), ep.Cluster, ep.Health)
		}
	}
	if idle > maxNamed {
		e.addStep(StepEndpoint, l.String(), "and %d more in %s not used", idle-maxNamed, l)
	}
}

func (e *explainer) outcome() {
	e.noEndpoints()
	if e.res.Stale {
		e.addStep(StepOutcome, "", "the answer is marked stale")
	}
}

// noEndpoints explains why no endpoint gets traffic, if that is the case.
func (e *explainer) noEndpoints() {
	unreachable := func(o Omission) bool { return o.Cause == NoPath || o.Cause == OtherNetwork }
	policy, _ := e.conditions().Policy(e.res.Service)
	switch s := e.res.in.Service; {
	case e.res.Empty() && s != nil && s.Primary != nil:
		e.addStep(StepOutcome, "", "no endpoint gets traffic: the service has no working primary now; see its state with: federator promote")
	case len(e.res.Priorities) == 0 && len(e.res.Omitted) == 0:
		e.addStep(StepOutcome, "", "no endpoint gets traffic: no cluster exports endpoints of %s", e.res.Service)
	case len(e.res.Priorities) == 0 && slices.ContainsFunc(e.res.Omitted, unreachable):
		e.addStep(StepOutcome, "", "no endpoint gets traffic: this client cannot reach any allowed region that has endpoints")
	case len(e.res.Priorities) == 0:
		e.addStep(StepOutcome, "", "no endpoint gets traffic: none of the allowed regions has endpoints")
	case e.res.Empty() && (policy.PanicThresholdPercent == nil || *policy.PanicThresholdPercent > 0):
		e.addStep(StepOutcome, "", "no endpoint gets traffic: none is ready")
	case e.res.Empty():
		e.addStep(StepOutcome, "", "no endpoint gets traffic: none is available, and policy %s turns panic mode off", e.res.Policy)
	}
}

func shareOfTraffic(ppm uint32) string {
	if ppm == 0 {
		return "no traffic"
	}
	return percent(ppm) + " of traffic"
}

// percent writes parts per million as a percentage with up to two decimals.
func percent(ppm uint32) string {
	whole, hundredths := ppm/10_000, ppm%10_000/100
	if hundredths == 0 {
		return fmt.Sprintf("%d %%", whole)
	}
	return fmt.Sprintf("%d.%02d %%", whole, hundredths)
}
