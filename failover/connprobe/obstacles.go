package connprobe

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/internal/brief"
)

// Obstacle is a service whose clients would be sent to endpoints that accept no connections from their region.
type Obstacle struct {
	Service string
	// Reason is a clause about the service.
	Reason string
}

// Obstacles returns those of moving the traffic away from some places, at most one for each service. The services of the scopes
// are ignored.
func (f Findings) Obstacles(lost []catalog.Scope) (obstacles []Obstacle) {
	isLost := func(p *connprobepb.Path) bool {
		return slices.ContainsFunc(lost, func(s catalog.Scope) bool {
			return s.Contains(p.GetRegion(), p.GetCluster(), p.GetZone())
		})
	}
	type clients struct{ service, region string }
	moves := map[clients]bool{}
	nextRank := map[clients]uint32{} // the best of the remaining paths
	for _, p := range f.GetPaths() {
		c := clients{p.GetService(), p.GetFrom()}
		if rank, found := nextRank[c]; !isLost(p) && (!found || p.GetRank() < rank) {
			nextRank[c] = p.GetRank()
		}
		moves[c] = moves[c] || isLost(p) && p.GetInUse()
	}
	for _, p := range f.GetPaths() {
		c := clients{p.GetService(), p.GetFrom()}
		isKnown := func(o Obstacle) bool { return o.Service == c.service }
		if !moves[c] || isLost(p) || p.GetRank() > nextRank[c] || len(p.GetFailures()) == 0 || slices.ContainsFunc(obstacles, isKnown) {
			continue
		}
		first := p.GetFailures()[0]
		obstacles = append(obstacles, Obstacle{c.service, fmt.Sprintf(
			"its clients in %s would be sent to cluster %s, but %d of %d connections from there failed, such as that to %s (%s)",
			c.region, p.GetCluster(), len(p.GetFailures()), p.GetTried(), first.GetAddress(), first.GetReason())})
	}
	slices.SortFunc(obstacles, func(a, b Obstacle) int { return strings.Compare(a.Service, b.Service) })
	return obstacles
}

// Tried says how many connections were tried, and how many failed.
func (f Findings) Tried() string {
	var tried, failed int
	for _, p := range f.GetPaths() {
		tried += int(p.GetTried())
		failed += len(p.GetFailures())
	}
	return fmt.Sprintf("replicas tried %s, of which %d failed", brief.Count(tried, "connection"), failed)
}

// Notes says what was tried and what was not, one sentence each.
func (f Findings) Notes() []string {
	return append([]string{f.Tried() + "; for details, run: federator check --probe"}, f.GetGaps()...)
}
