package whatif

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/demand"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
)

// maxDoubts limits the sentences of [Doubts].
const maxDoubts = 20

// Doubts collects why the effect on some services cannot be predicted. The zero value is empty.
type Doubts struct {
	reasons  []string
	services map[string]map[catalog.ServiceName]bool // by reason
}

// Add notes the reasons of a service, each of which is a clause.
func (d *Doubts) Add(service catalog.ServiceName, reasons ...string) {
	for _, reason := range reasons {
		if d.services == nil {
			d.services = map[string]map[catalog.ServiceName]bool{}
		}
		if d.services[reason] == nil {
			d.reasons = append(d.reasons, reason)
			d.services[reason] = map[catalog.ServiceName]bool{}
		}
		d.services[reason][service] = true
	}
}

// Sentences returns one for each reason, which names its services.
func (d *Doubts) Sentences() (sentences []string) {
	for _, reason := range d.reasons {
		names := lists.Strings(slices.Collect(maps.Keys(d.services[reason])))
		slices.Sort(names)
		sentences = append(sentences, "for "+brief.List(names, 5)+", "+reason)
	}
	return brief.Most(sentences, maxDoubts)
}

// LoadDoubts returns why an overload of a service cannot be predicted. look may be nil.
func LoadDoubts(s *catalog.Service, c *catalog.Conditions, look *ledger.Look) (reasons []string) {
	policy, _ := c.Policy(s.Name)
	if policy.Capacity == nil {
		return []string{"an overload cannot be predicted, because no ResolutionPolicy declares a capacity"}
	}
	for _, gap := range demand.Gaps(s, c) {
		if gap.Action != "" {
			gap.Found += "; " + gap.Action
		}
		reasons = append(reasons, gap.Found)
	}
	if len(reasons) > 0 {
		return reasons
	}
	if unseen := unseenDemand(s, policy.Capacity, cmp.Or(look, &ledger.Look{Conditions: c})); unseen != "" {
		return []string{unseen}
	}
	if !HasDemand(s, c) {
		return []string{"no demand is known; for clients that send no load reports, set capacity.load or capacity.unreportedDemand"}
	}
	return nil
}

// overdueNotes names the services whose verdicts rest on the last value of a query that fails.
func overdueNotes(services []*catalog.Service) []string {
	var notes Doubts
	for _, s := range services {
		for _, gap := range demand.Overdue(s) {
			notes.Add(s.Name, gap.Found)
		}
	}
	return notes.Sentences()
}

// failoverDoubts returns why the clients of a service might not leave the lost places.
func failoverDoubts(s *catalog.Service, c *catalog.Conditions, lost Outage, f footprint) (reasons []string) {
	add := func(reason string) {
		reasons = lists.AppendNew(reasons, reason)
	}
	backends := locality.AllBackends(s)
	for i := range backends {
		b := &backends[i]
		for j := 0; b.Set != nil && lost.touches(b.Region) && j < len(b.Set.Endpoints); j++ {
			e := &b.Set.Endpoints[j]
			if b.IsPod(j) || !lost.covers(b.Region, b.Set.Cluster, e.Zone) || !b.HealthOf(j).Available() {
				continue
			}
			// The endpoints of a lost region or cluster are probed by the others, with or without a check.
			if isUnwatched := b.Set.Check == nil && e.Origin == ""; isUnwatched && !lost.covers(b.Region, b.Set.Cluster, "") {
				add("the loss of a zone may not be noticed, because the endpoints have no health check of their own")
			}
			if !slices.ContainsFunc(f.remaining, func(region string) bool { return sameNetwork(c, region, b.Region) }) {
				add(fmt.Sprintf("the clients in the network of %s that use only DNS could not reach the endpoints in other networks", b.Region))
			}
		}
	}
	return reasons
}

func sameNetwork(c *catalog.Conditions, a, b string) bool {
	return !c.Topology.Separate() || c.Topology.Networks[a] == c.Topology.Networks[b]
}

// addDoubts counts the services that would lose endpoints with an unknown effect. load has the result of [LoadDoubts] for each.
func (w *World) addDoubts(doubts *Doubts, lost Outage, load [][]string, footprints []footprint) (count uint32) {
	for i, f := range footprints {
		if !f.working || len(f.remaining) == 0 {
			continue
		}
		if reasons := slices.Concat(load[i], failoverDoubts(f.service, w.Conditions, lost, f)); len(reasons) > 0 {
			doubts.Add(f.service.Name, reasons...)
			count++
		}
	}
	return count
}
