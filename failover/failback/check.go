package failback

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/locality"
)

var (
	codeFailbackWaiting = problem.Failover.Declare("failback-waiting", problem.Warning, "Failback is waiting for an operator",
		problem.See("../failover/policies.md#control-the-failback"))
	codeFailbackIncomplete = problem.Failover.Declare("failback-incomplete", problem.Warning, "Some traffic returns without its delay")
	codeRegionFlapping     = problem.Regions.Declare("region-flapping", problem.Warning, "Region is flapping",
		problem.Follows(problem.PausedReplica, problem.LostRegion))
)

// Snapshot has the times at which this replica has recently lost each region. The services carry their holds.
type Snapshot struct{ Outages map[string][]time.Time }

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(facts *feature.Facts) []feature.Problem {
	return slices.Concat(s.checkFlaps(facts), checkHolds(facts), checkRecords(facts))
}

func (s *Snapshot) checkFlaps(facts *feature.Facts) (out []feature.Problem) {
	for _, region := range slices.Sorted(maps.Keys(s.Outages)) {
		recent := slices.DeleteFunc(slices.Clone(s.Outages[region]), func(t time.Time) bool { return facts.Now.Sub(t) > flapWindow })
		found := "it became unreachable from " + facts.Region
		if region == facts.Region {
			found = "it was cut off from all other regions"
		}
		var since time.Time
		switch {
		case len(recent) >= flapLimit:
			found = fmt.Sprintf("%s %d times in the last %d minutes", found, len(recent), int(flapWindow.Minutes()))
			since = recent[0]
		case facts.Conditions.Detours[region].Flapping:
			found = "the path from " + facts.Region + " keeps failing for a moment; traffic that can take a detour avoids it until it is steady"
		default:
			continue
		}
		out = append(out, feature.Problem{
			Code:     codeRegionFlapping,
			Expected: "a stable connection",
			Found:    found,
			Action: "look for restarts and for packet loss between the regions with: federator members; " +
				"to keep traffic from following each flap, set failback.after in a ResolutionPolicy",
			Since:   since,
			Affects: feature.OfRegion(region),
		})
	}
	return out
}

// WriteStatus implements [feature.StatusWriter]. It notes the localities whose traffic returns after a delay.
func (s *Snapshot) WriteStatus(facts *feature.Facts, out *pb.StatusResponse) {
	for _, h := range summarize(facts.Services, facts.Conditions, everyHold) {
		if h.GetState() == stateDelayed {
			left := brief.About(max(0, h.GetUntil().AsTime().Sub(facts.Now)))
			const format = "%s has recovered, and its traffic returns in %s; to return it now, run: federator failback %[1]s"
			out.Notes = append(out.Notes, fmt.Sprintf(format, h.GetLocality(), left))
		}
	}
}

// checkHolds reports the localities that have recovered and wait for an operator. Other checks report those that still fail.
func checkHolds(facts *feature.Facts) (out []feature.Problem) {
	for _, h := range summarize(facts.Services, facts.Conditions, everyHold) {
		if h.GetState() != stateManual {
			continue
		}
		names := brief.List(h.GetServices()[:min(len(h.GetServices()), feature.MaxListed)], feature.MaxListed)
		if more := int(h.GetServiceCount()) - feature.MaxListed; more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		p := feature.Problem{
			Code:     codeFailbackWaiting,
			Subject:  "locality " + h.GetLocality(),
			Expected: "it receives traffic",
			Found:    fmt.Sprintf("it has recovered, but the clients in %s stay away for %s", strings.Join(h.GetClientRegions(), ", "), names),
			Action:   "when it is ready for traffic, run: federator failback " + h.GetLocality(),
			Since:    h.GetFailed().AsTime(),
		}
		if used := usedAnyway(facts, h.GetLocality(), h.GetServices()); len(used) > 0 {
			p.Found += "; it still gets requests for " + brief.List(used, feature.MaxListed) + ", because the other localities cannot take them all"
		}
		for _, name := range h.GetServices() {
			p.Affects.Add(feature.OfServiceNamed(name))
		}
		out = append(out, p)
	}
	return out
}

// usedAnyway returns those of the named services whose hold in a locality is ignored for the clients of this region.
func usedAnyway(facts *feature.Facts, at string, names []string) (used []string) {
	isHold := func(o locality.Omission) bool { return o.Cause == locality.Held && o.Locality.String() == at }
	for _, s := range facts.Services {
		if len(s.Holds) == 0 || !slices.Contains(names, s.Name.String()) {
			continue
		}
		if slices.ContainsFunc(locality.Safety(locality.Input{Service: s, Conditions: facts.Conditions}).Ignored, isHold) {
			used = append(used, s.Name.String())
		}
	}
	return used
}

func checkRecords(facts *feature.Facts) (out []feature.Problem) {
	for _, o := range facts.Living(catalog.KindFailures) {
		if record := catalog.ReadFailures(o); record.Incomplete && slices.Contains(facts.Members, o.Name) {
			out = append(out, feature.Problem{
				Code:     codeFailbackIncomplete,
				Expected: "every failure delays its failback",
				Found:    fmt.Sprintf("it has recorded only %d failures, so the traffic of its clients returns at once after the others", len(record.Failures)),
				Action:   "list them with: federator failback; if a whole zone fails, evacuate it until it is stable",
				Affects:  feature.OfRegion(o.Name),
			})
		}
	}
	return out
}
