package whatif

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

// The verdicts of a loss.
const (
	OK         = "ok"
	Overloaded = "overloaded"
	Broken     = "broken"
)

const (
	// maxListed limits the broken and the overloaded services of a loss, and maxNeeds the needs of an analysis.
	maxListed, maxNeeds = 100, 1000
	// maxFollowed limits the services without a capacity whose traffic is followed. The busiest ones are kept.
	maxFollowed = 500
)

// Places returns every region, followed by its zones if it has several. A sole region with several zones is left out,
// because nothing could survive its loss.
func Places(c *catalog.Conditions) (places []catalog.Scope) {
	regions := c.Regions()
	for _, region := range regions {
		var zones []catalog.Scope
		for _, l := range c.Localities {
			if l.Region == region && l.Zone != "" {
				zones = append(zones, catalog.Scope{Region: region, Zone: l.Zone})
			}
		}
		if len(regions) > 1 || len(zones) < 2 {
			places = append(places, catalog.Scope{Region: region})
		}
		if len(zones) > 1 {
			places = append(places, zones...)
		}
	}
	return places
}

// followed is a service whose traffic is followed through each loss.
type followed struct {
	service *catalog.Service
	// demand is set if the service declares a capacity. Otherwise rates has the requests per second by client region, which
	// are assumed unless they are measured.
	demand   []catalog.Demand
	rates    map[string]float64
	measured bool
	before   flow
}

// flow is where the requests to a service go.
type flow struct {
	requests map[catalog.Locality]float64
	// fills is empty without a capacity.
	fills []Fill
}

func (f *followed) resolve(s *catalog.Service, c *catalog.Conditions) flow {
	out := flow{requests: map[catalog.Locality]float64{}}
	if len(f.demand) > 0 {
		loads := loadsOf(s, c, f.demand)
		for _, l := range loads {
			out.requests[l.Locality] += l.Requests
		}
		out.fills = fillsOf(loads)
		return out
	}
	for region, rate := range f.rates {
		res := locality.Resolve(locality.Input{Service: s, Conditions: c, Client: catalog.Locality{Region: region}, Port: splitPort(s)})
		for _, p := range res.Priorities {
			for _, l := range p.Localities {
				out.requests[l.Locality] += rate * float64(l.Weight) / locality.Unit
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
		f := &followed{service: s, demand: demandOf(s, w.Conditions), rates: w.Traffic[s.Name], measured: true}
		for _, rate := range f.rates {
			totals[f] += rate
		}
		switch {
		case len(f.demand) > 0:
			declared = append(declared, f)
		case totals[f] > 0:
			reported = append(reported, f)
		case len(assumed) < maxFollowed:
			assumed = append(assumed, &followed{service: s, rates: equal})
		}
	}
	slices.SortStableFunc(reported, func(a, b *followed) int { return cmp.Compare(totals[b], totals[a]) })
	all := slices.Concat(declared, reported[:min(len(reported), maxFollowed)], assumed)
	for _, f := range all {
		f.before = f.resolve(f.service, w.Conditions)
	}
	return all
}

// Analyze says what the loss of each of the regions and zones would do to one service, or with a zero name to all.
func Analyze(w World, places []catalog.Scope, only catalog.ServiceName) *whatifpb.Analysis {
	w.Conditions = withoutDrills(w.Conditions)
	selection := catalog.Scope{Service: only}
	services := slices.DeleteFunc(slices.Clone(w.Services), func(s *catalog.Service) bool { return !selection.Concerns(s.Name) })
	traffic := w.follow(services)
	out := &whatifpb.Analysis{Services: uint32(len(services)), Needs: encodeNeeds(Needs(services, w.Conditions))}
	for _, place := range places {
		loss := &whatifpb.Loss{Region: place.Region, Zone: place.Zone, Verdict: OK}
		for _, s := range services {
			if footprintOf(s, w.Conditions, place).inside {
				loss.Services++
			}
		}
		w.addTraffic(loss, place, traffic)
		for _, b := range w.Breaks(place) {
			if selection.Concerns(b.Service) {
				addBreak(loss, b)
			}
		}
		out.Losses = append(out.Losses, loss)
	}
	var idle []string
	for _, s := range services {
		if policy, _ := w.Conditions.Policy(s.Name); policy.Capacity != nil {
			out.ServicesWithCapacity++
			if !HasDemand(s, w.Conditions) {
				idle = append(idle, s.Name.String())
			}
		}
	}
	out.Unknown = w.unknown(out, idle, traffic)
	var down []string
	for _, s := range services {
		if f := footprintOf(s, w.Conditions, catalog.Scope{}); f.outside && len(f.remaining) == 0 {
			down = append(down, s.Name.String())
		}
	}
	if len(down) > 0 {
		out.Unknown = slices.Insert(out.Unknown, 0, "the verdicts leave out what is already down: "+brief.List(down, 5)+"; see federator check")
	}
	return out
}

// unknown says what an analysis could not know. idle are the services with a capacity and without a demand.
func (w *World) unknown(a *whatifpb.Analysis, idle []string, traffic []*followed) (out []string) {
	if undeclared := a.Services - a.ServicesWithCapacity; undeclared > 0 {
		out = append(out, fmt.Sprintf("an overload cannot be predicted for %d of %s, because no capacity is declared", undeclared, brief.Count(int(a.Services), "service")))
	}
	if len(idle) > 0 {
		out = append(out, "no demand is known for "+brief.List(idle, 5)+"; for clients that send no load reports, set capacity.unreportedDemand")
	}
	if slices.ContainsFunc(traffic, func(f *followed) bool { return !f.measured }) {
		out = append(out, "some services have no known traffic; where only those would move, the shares assume the same from every region")
	}
	if len(w.Graph.Edges) == 0 && len(w.Graph.Unknown) == 0 {
		out = append(out, "dependencies are unknown, because no sidecar, gateway or gRPC client has reported a call")
	}
	return append(out, w.Graph.Unknown...)
}

// addTraffic adds where the traffic of a lost place would go, and what it would overload.
func (w *World) addTraffic(loss *whatifpb.Loss, place catalog.Scope, traffic []*followed) {
	destinations := map[string]*whatifpb.Destination{}
	destination := func(region string) *whatifpb.Destination {
		if destinations[region] == nil {
			destinations[region] = &whatifpb.Destination{Region: region}
		}
		return destinations[region]
	}
	gains := map[string]float64{}
	var moved float64
	knownMoves := false
	for _, f := range traffic {
		if !f.measured && knownMoves { // the services without known traffic come last
			break
		}
		if !footprintOf(f.service, w.Conditions, place).inside {
			continue
		}
		after := f.resolve(without(f.service, place), w.Conditions)
		change := map[string]float64{}
		for at, rate := range after.requests {
			change[at.Region] += rate
		}
		for at, rate := range f.before.requests {
			if at.Region != place.Region || place.Zone != "" && at.Zone != place.Zone {
				change[at.Region] -= rate
			} else if f.measured {
				loss.RequestsPerSecond += rate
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
