package locality

import (
	"hash/maphash"
	"slices"
	"sync"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
)

// maxDivisions allows for a service's versions, and for clients in localities without known demand, which need a division each.
const maxDivisions = 8

// Divisions lets the resolutions of one service share the division of its capacity among all clients. A division is found by its
// inputs, so sharing never changes a result. The zero value is ready, and it is safe for concurrent use.
type Divisions struct {
	mu     sync.Mutex
	latest []division
}

type division struct {
	key divisionKey
	// claims is nil if the capacity moves no traffic.
	claims []claim
}

type divisionKey struct {
	conditions *catalog.Conditions
	// digest covers all other inputs.
	digest uint64
}

var digestSeed = maphash.MakeSeed()

// sharedClaims is like [plan.divideDemand], but divides only if no other resolution has.
func (p *plan) sharedClaims(demand []catalog.Demand, zones []*zonePlan, capacity []uint64) []claim {
	shared := p.in.Divisions
	if shared == nil {
		return p.divideDemand(demand, zones, capacity)
	}
	key := p.divisionKey(demand, zones, capacity)
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if i := slices.IndexFunc(shared.latest, func(d division) bool { return d.key == key }); i >= 0 {
		return shared.latest[i].claims
	}
	claims := p.divideDemand(demand, zones, capacity)
	if !slices.ContainsFunc(claims, claim.isMoved) {
		claims = nil
	}
	if len(shared.latest) == maxDivisions {
		shared.latest = slices.Delete(shared.latest, 0, 1)
	}
	shared.latest = append(shared.latest, division{key, claims})
	return claims
}

// divisionKey covers the whole plan, except what is ranked again for each claim. The policy follows from the conditions and the
// service's name, apart from the fields that [plan.settlePanic] resets. Its weights are part of the regions and zones.
func (p *plan) divisionKey(demand []catalog.Demand, zones []*zonePlan, capacity []uint64) divisionKey {
	var digest maphash.Hash
	digest.SetSeed(digestSeed)
	maphash.WriteComparable(&digest, p.in.Service.Name)
	maphash.WriteComparable(&digest, p.policy.OverprovisioningPercent)
	hasGroups := len(p.policy.RegionGroups) > 0 || p.policy.SpreadWithin != nil
	maphash.WriteComparable(&digest, [...]bool{hasGroups, p.hasLastResort, publiczone.IsPublic(p.in.Service)})
	for _, d := range demand {
		maphash.WriteComparable(&digest, d)
	}
	for _, r := range p.regions {
		r.ranking = ranking{}
		maphash.WriteComparable(&digest, r)
	}
	for _, ranked := range zones {
		zone := *ranked
		zone.level, zone.configured, zone.share = 0, 0, shares{}
		maphash.WriteComparable(&digest, zone)
		maphash.WriteComparable(&digest, [2]uint64(capacity[zone.pool:]))
	}
	return divisionKey{p.in.Conditions, digest.Sum64()}
}
