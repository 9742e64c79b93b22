package whatif

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

// The verdicts of a loss.
const (
	OK = "ok"
	// Unknown means that no harm was found, but some could not have been.
	Unknown    = "unknown"
	Overloaded = "overloaded"
	Broken     = "broken"
)

const (
	// maxListed limits the broken and the overloaded services of a loss, and maxNeeds the needs of an analysis.
	maxListed, maxNeeds = 100, 1000
	// maxFollowed limits the services without a capacity whose traffic is followed. The busiest ones are kept.
	maxFollowed = 500
)

// followed is a service whose traffic is followed through each loss.
type followed struct {
	service *catalog.Service
	// demand is set if the service declares a capacity. Otherwise rates has the requests per second by client region, which
	// are assumed unless they are measured.
	demand   []catalog.Demand
	rates    map[string]float64
	measured bool
	// factor multiplies the demand and the rates.
	factor float64
	before flow
	// working has the localities with available endpoints before any loss.
	working map[catalog.Locality]float64
}

// flow is where the requests to a service go.
type flow struct {
	// requests may list a locality several times.
	requests []locality.Load
	// fills is empty without a capacity.
	fills []Fill
}

// resolve returns the flow during an outage, which may be empty. c are the conditions of that outage.
func (f *followed) resolve(lost Outage, c *catalog.Conditions) flow {
	s := lost.service(f.service)
	if len(f.demand) > 0 {
		loads := loadsOf(s, c, scaled(demandDuring(s, c, lost), f.factor))
		return flow{requests: loads, fills: fillsOf(loads)}
	}
	var out flow
	for region, rate := range f.rates {
		clients := lost.clientsIn(region, c) // the rates have no zones, so each gets an equal part
		for _, client := range clients {
			res := locality.Resolve(locality.Input{Service: s, Conditions: c, Client: client, Port: SplitPort(s)})
			for _, p := range res.Priorities {
				for _, l := range p.Localities {
					if requests := f.factor * rate / float64(len(clients)) * float64(l.Weight) / locality.Unit; requests > 0 {
						out.requests = append(out.requests, locality.Load{Locality: l.Locality, Requests: requests})
					}
				}
			}
		}
	}
	return out
}

// follow returns the services with a demand, the busiest others, and some without known traffic. For those it assumes
// the same traffic from every region.
func (w *World) follow(services []*catalog.Service) []*followed {
	equal := map[string]float64{}
	for _, region := range w.Conditions.Regions() {
		equal[region] = 1
	}
	var declared, reported, assumed []*followed
	totals := map[*followed]float64{}
	for _, s := range services {
		demand, rates := demandOf(s, w.Conditions), w.Traffic[s.Name]
		if len(demand)+len(rates) == 0 && len(assumed) == maxFollowed {
			continue
		}
		f := &followed{service: s, demand: demand, rates: rates, measured: true, factor: w.Factor}
		for _, rate := range f.rates {
			totals[f] += rate
		}
		switch {
		case len(f.demand) > 0:
			declared = append(declared, f)
		case totals[f] > 0:
			reported = append(reported, f)
		case len(assumed) < maxFollowed:
			assumed = append(assumed, &followed{service: s, rates: equal, factor: 1})
		}
	}
	slices.SortStableFunc(reported, func(a, b *followed) int { return cmp.Compare(totals[b], totals[a]) })
	all := slices.Concat(declared, reported[:min(len(reported), maxFollowed)], assumed)
	for _, f := range all {
		f.before = f.resolve(nil, w.Conditions)
		f.working = survivingParts(f.service, w.Conditions, nil)
	}
	return all
}

// Analyze says what each of the outages would do to one service, or with a zero name to all.
func Analyze(w World, outages []Outage, only catalog.ServiceName) *whatifpb.Analysis {
	w.Conditions = withoutDrills(w.Conditions)
	w.Factor = cmp.Or(w.Factor, 1)
	w.Callers = cmp.Or(w.Callers, &ledger.Look{Conditions: w.Conditions})
	selection := catalog.Scope{Service: only}
	services := slices.DeleteFunc(slices.Clone(w.Services), func(s *catalog.Service) bool { return !selection.Concerns(s.Name) })
	traffic := w.follow(services)
	out := &whatifpb.Analysis{Services: uint32(len(services)), Needs: encodeNeeds(needsAt(services, w.Conditions, w.Factor)), Factor: w.Factor}
	var doubts Doubts
	loadDoubts := make([][]string, len(services))
	var down []string
	anyWorks := false
	for i, s := range services {
		f := footprintOf(s, w.Conditions, nil)
		loadDoubts[i] = LoadDoubts(s, w.Conditions, w.Callers)
		anyWorks = anyWorks || len(f.remaining) > 0
		if f.outside && len(f.remaining) == 0 {
			down = append(down, s.Name.String())
		}
		if policy, _ := w.Conditions.Policy(s.Name); policy.Capacity != nil {
			out.ServicesWithCapacity++
		}
	}
	out.ServicesDown = uint32(len(down))
	needed := w.neededBy(only)
	for _, lost := range outages {
		if w.isAbandoned() {
			break
		}
		footprints := footprintsOf(services, w.Conditions, lost)
		loss := w.describe(lost, footprints)
		loss.AlreadyDown = loss.AlreadyDown || len(down) > 0 && !anyWorks
		w.addTraffic(loss, lost, traffic)
		ofNeeded := footprints
		if only != (catalog.ServiceName{}) {
			ofNeeded = footprintsOf(needed.Services, w.Conditions, lost)
		}
		for _, b := range needed.breaks(lost, ofNeeded) {
			if selection.Concerns(b.Service) {
				addBreak(loss, b)
			}
		}
		loss.AlreadyDown = loss.AlreadyDown && loss.Verdict == OK
		loss.UnknownCount = w.addDoubts(&doubts, lost, loadDoubts, footprints)
		if only == (catalog.ServiceName{}) {
			loss.UnknownCount += w.addUnexported(&doubts, lost)
		} else if loss.Verdict == OK && loss.UnknownCount == 0 {
			loss.UnknownCount = w.addUnseenCallees(&doubts, lost, only, needed.Services)
		}
		markUnknown(loss)
		if len(lost) == 1 && lost[0].Cluster == "" {
			out.Losses = append(out.Losses, loss)
		} else { // a reader that knows no clusters would take it for the loss of a region
			out.OtherLosses = append(out.OtherLosses, loss)
		}
	}
	out.Unknown = slices.Concat(doubts.Sentences(), w.unknownVoters(outages), keptNameNotes(services, w.Conditions),
		overdueNotes(services), w.assumptions(traffic))
	if len(down) > 0 {
		out.Unknown = slices.Insert(out.Unknown, 0, "the verdicts leave out what is already down: "+brief.List(down, 5)+"; see federator check")
	}
	return out
}

// describe returns a loss with what is lost, and without its effect on traffic.
func (w *World) describe(lost Outage, footprints []footprint) *whatifpb.Loss {
	loss := &whatifpb.Loss{Verdict: OK, QuorumLosses: w.quorumLosses(lost)}
	if len(lost) == 1 {
		loss.Region, loss.Zone, loss.Cluster = lost[0].Region, lost[0].Zone, lost[0].Cluster
	}
	isOut := true
	for _, place := range lost {
		loss.Places = append(loss.Places, &whatifpb.Place{Region: place.Region, Zone: place.Zone, Cluster: place.Cluster})
		isOut = isOut && w.Conditions.Reach[place.Region] == catalog.Out
	}
	var working, failed bool
	for _, f := range footprints {
		working = working || f.working
		failed = failed || f.failed
		if f.inside {
			loss.Services++
		}
	}
	loss.AlreadyDown = isOut || failed && !working
	return loss
}

// assumptions says what else an analysis could not know, which changes no verdict.
func (w *World) assumptions(traffic []*followed) (out []string) {
	if slices.ContainsFunc(traffic, func(f *followed) bool { return !f.measured }) {
		out = append(out, "some services have no known traffic; where only those would move, the shares assume the same from every region")
	}
	if len(w.Graph.Edges) == 0 && len(w.Graph.Unknown) == 0 {
		out = append(out, "dependencies are unknown, because no sidecar, gateway, gRPC client or machine has reported a call between services")
	}
	return append(out, w.Graph.Unknown...)
}

// addTraffic adds where the traffic of the lost places would go, and what it would overload.
func (w *World) addTraffic(loss *whatifpb.Loss, lost Outage, traffic []*followed) {
	during := lost.conditions(w.Conditions)
	destinations := map[string]*whatifpb.Destination{}
	destination := func(region string) *whatifpb.Destination {
		if destinations[region] == nil {
			destinations[region] = &whatifpb.Destination{Region: region}
		}
		return destinations[region]
	}
	gains, change := map[string]float64{}, map[string]float64{}
	var moved float64
	knownMoves := false
	for _, f := range traffic {
		if !f.measured && knownMoves { // the services without known traffic come last
			break
		}
		if !footprintOf(f.service, w.Conditions, lost).working {
			continue
		}
		after := f.resolve(lost, during)
		damaged := survivingParts(f.service, w.Conditions, lost)
		surviving := func(at catalog.Locality) (part float64, works bool) {
			if lost.touches(at.Region) {
				part, works = damaged[at]
			} else {
				part, works = f.working[at]
			}
			return part, works
		}
		isUnaffected := func(i int) bool { // most localities are, so this saves looking them up
			before := f.before.requests
			return i < min(len(before), len(after.requests)) && before[i] == after.requests[i] && !lost.touches(before[i].Region)
		}
		clear(change)
		for i, l := range after.requests {
			if isUnaffected(i) {
				continue
			}
			if part, _ := surviving(l.Locality); part > 0 { // the other requests fail
				change[l.Region] += l.Requests
			}
		}
		for i, l := range f.before.requests {
			if isUnaffected(i) {
				continue
			}
			part, works := surviving(l.Locality)
			change[l.Region] -= l.Requests * part
			if works && f.measured {
				loss.RequestsPerSecond += l.Requests * (1 - part)
			}
		}
		for region, gain := range change {
			if gain > 0.001 {
				gains[region] += gain
				moved += gain
				knownMoves = f.measured
			}
		}
		for _, fill := range after.fills {
			noteFill(destination(fill.Region), f, fill)
			if fill.Overloaded() {
				loss.Overloaded = append(loss.Overloaded, &whatifpb.Overload{
					Service:           f.service.Name.String(),
					Region:            fill.Region,
					RequestsPerSecond: math.Round(fill.Requests),
					CapacityPerSecond: math.Round(fill.Capacity),
					Percent:           fill.Percent(),
				})
			}
		}
		if slices.ContainsFunc(after.fills, Fill.Overloaded) {
			loss.Verdict = Overloaded
			loss.OverloadedCount++
		}
	}
	for region, gain := range gains {
		destination(region).SharePercent = math.Round(1000*gain/moved) / 10
	}
	loss.RequestsPerSecond = math.Round(10*loss.RequestsPerSecond) / 10
	loss.Destinations = slices.SortedFunc(maps.Values(destinations), func(a, b *whatifpb.Destination) int {
		return cmp.Or(cmp.Compare(b.SharePercent, a.SharePercent), cmp.Compare(a.Region, b.Region))
	})
	slices.SortStableFunc(loss.Overloaded, func(a, b *whatifpb.Overload) int { return cmp.Compare(b.Percent, a.Percent) })
	loss.Overloaded = loss.Overloaded[:min(len(loss.Overloaded), maxListed)]
}

// survivingParts returns, for each locality with available endpoints, the part of their weight that is not lost. The clusters
// of one zone share its traffic by that weight. Unless the outage is empty, the result has only the regions that it touches.
func survivingParts(s *catalog.Service, c *catalog.Conditions, lost Outage) map[catalog.Locality]float64 {
	all, surviving := map[catalog.Locality]float64{}, map[catalog.Locality]float64{}
	backends := locality.AllBackends(s)
	for i := range backends {
		b := &backends[i]
		if b.Set == nil || len(lost) > 0 && !lost.touches(b.Region) || c.Reach[b.Region] == catalog.Out {
			continue
		}
		for j := range b.Set.Endpoints {
			if !b.HealthOf(j).Available() {
				continue
			}
			e := &b.Set.Endpoints[j]
			at := catalog.Locality{Region: b.Region, Zone: e.Zone}
			all[at] += float64(max(1, e.Weight))
			if !lost.covers(b.Region, b.Set.Cluster, e.Zone) {
				surviving[at] += float64(max(1, e.Weight))
			}
		}
	}
	for at, weight := range all {
		surviving[at] /= weight
	}
	return surviving
}

// noteFill keeps the fullest service of a destination.
func noteFill(d *whatifpb.Destination, f *followed, after Fill) {
	if d.FullestService != "" && after.Percent() <= d.AfterPercent {
		return
	}
	d.FullestService = f.service.Name.String()
	d.AfterPercent = after.Percent()
	d.BeforePercent = 0
	if i := slices.IndexFunc(f.before.fills, func(before Fill) bool { return before.Region == after.Region }); i >= 0 {
		d.BeforePercent = f.before.fills[i].Percent()
	}
}

func addBreak(loss *whatifpb.Loss, b Break) {
	loss.Verdict = Broken
	if loss.BrokenCount++; loss.BrokenCount > maxListed {
		return
	}
	broken := &whatifpb.Broken{Service: b.Service.String(), Cause: b.Cause, Reason: b.Reason()}
	for _, name := range b.Calls {
		broken.Calls = append(broken.Calls, name.String())
	}
	loss.Broken = append(loss.Broken, broken)
}

func encodeNeeds(needs []Need) (out []*whatifpb.Need) {
	slices.SortStableFunc(needs, func(a, b Need) int { return cmp.Compare(max(0, b.Needed-b.Available), max(0, a.Needed-a.Available)) })
	for _, n := range needs[:min(len(needs), maxNeeds)] {
		out = append(out, &whatifpb.Need{
			Service:   n.Service.String(),
			Cluster:   n.Cluster,
			Region:    n.Region,
			Available: uint32(n.Available),
			Needed:    uint32(n.Needed),
		})
	}
	return out
}

// markUnknown changes the verdict of a loss for which no harm was found, but which is not proven to be harmless.
func markUnknown(loss *whatifpb.Loss) {
	if loss.GetVerdict() == OK && (loss.GetUnknownCount() > 0 || loss.GetAlreadyDown()) {
		loss.Verdict = Unknown
	}
}
