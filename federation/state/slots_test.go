package state

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

// slotsOf lists the slots of a set's endpoints in order. A slot is the number by which other networks address an endpoint; 0 is
// none.
func slotsOf(s *catalog.EndpointSet) string {
	var slots []string
	for _, e := range s.Endpoints {
		slots = append(slots, fmt.Sprint(e.Slot))
	}
	return strings.Join(slots, " ")
}

func nthAddress(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{127, byte(n >> 16), byte(n >> 8), byte(n)})
}

// setInZones returns a set with one endpoint for each letter, which is its zone.
func setInZones(zones string) *catalog.EndpointSet {
	s := set("west-1", "kube", "checkout")
	for i, zone := range zones {
		s.Endpoints = append(s.Endpoints, catalog.Endpoint{ID: fmt.Sprint(i), Address: nthAddress(i), Zone: string(zone), Weight: 1})
	}
	return &s
}

// Slots address endpoints through a TCP gateway. A set of two endpoints that becomes headless or UDP-only loses them (slot 0).
func TestSetsThatCannotBeTunnelledHaveNoSlots(t *testing.T) {
	// Each letter is the zone of one endpoint. The second argument of assignSlots is the previous version of the set.
	old, headless, udp := setInZones("aa"), setInZones("aa"), setInZones("aa")
	assignSlots(old, nil)
	headless.Headless = true
	udp.Ports[0].Protocol = catalog.UDP
	for _, s := range []*catalog.EndpointSet{headless, udp} {
		assignSlots(s, old)
		if slotsOf(s) != "0 0" {
			t.Errorf("found the slots %s, want 0 0", slotsOf(s))
		}
	}
}

// The expected slots are part of the Raft protocol: replicas of different releases must agree on them.
func TestSlotsOfALargeSetAreDividedAmongItsZones(t *testing.T) {
	s := setInZones(strings.Repeat("a", 48) + strings.Repeat("b", 14) + "cc") // each letter is the zone of one endpoint
	assignSlots(s, nil)
	// 64 endpoints share 32 slots in proportion to their zones: a gets 24 slots, b gets 7 and c gets 1.
	// The list has the slot of each endpoint, in order. It pins the exact numbers, and the loop below checks the rule.
	const want = "1 23 32 4 5 6 24 8 9 10 26 12 13 14 15 27 17 18 19 28 21 22 23 24 30 26 27 28 31 30 31 32 " +
		"1 4 5 6 8 9 10 12 13 14 15 17 18 19 21 22 2 7 11 16 20 25 29 2 7 11 16 20 25 29 3 3"
	if got := slotsOf(s); got != want {
		t.Errorf("found the slots\n%s\nexpected\n%s", got, want)
	}
	zones := map[uint8]string{}
	for _, e := range s.Endpoints {
		zones[e.Slot] += e.Zone
	}
	for slot, members := range zones {
		if len(members) != 2 || members[0] != members[1] {
			t.Errorf("slot %d has endpoints in the zones %q, expected two of one zone", slot, members)
		}
	}
}

// Endpoints are added, removed and readdressed at random. After each write, unchanged endpoints must keep their slots, and the
// rest must get the best slot available; checkSlots has the rules.
func TestSlotsUnderRandomChurn(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		old, serial := setInZones(""), 0
		for step := range 40 {
			next := churn(random, old, &serial)
			assignSlots(next, old)
			if err := checkSlots(next, old); err != nil {
				t.Fatalf("seed %d, step %d: %v\nbefore: %s\nafter:  %s", seed, step, err, slotsOf(old), slotsOf(next))
			}
			old = next
		}
	}
}

// churn removes, moves and adds some endpoints, and changes their order.
func churn(random *rand.Rand, old *catalog.EndpointSet, serial *int) *catalog.EndpointSet {
	next, removal := setInZones(""), random.Float64()
	for _, e := range old.Endpoints {
		*serial++
		if random.IntN(10) == 0 {
			e.Address = nthAddress(*serial)
		}
		if random.Float64() > removal*removal {
			next.Endpoints = append(next.Endpoints, e)
		}
	}
	for range random.IntN(1 << random.IntN(7)) {
		*serial++
		next.Endpoints = append(next.Endpoints, catalog.Endpoint{
			ID: fmt.Sprint(*serial), Address: nthAddress(*serial), Zone: fmt.Sprint(random.IntN(3)), Weight: 1 + random.Uint32N(2),
		})
	}
	random.Shuffle(len(next.Endpoints), func(i, j int) { next.Endpoints[i], next.Endpoints[j] = next.Endpoints[j], next.Endpoints[i] })
	return next
}

// checkSlots checks the rules of assignSlots for one write.
func checkSlots(next, old *catalog.EndpointSet) error {
	before := endpointsByID(old)
	var members [catalog.MaxSlots + 1][]catalog.Endpoint
	var wasUsed [catalog.MaxSlots + 1]bool
	for _, e := range old.Endpoints {
		wasUsed[e.Slot] = true
	}
	for _, e := range next.Endpoints {
		if e.Slot < 1 || e.Slot > catalog.MaxSlots {
			return fmt.Errorf("endpoint %s has the slot %d", e.ID, e.Slot)
		}
		members[e.Slot] = append(members[e.Slot], e)
	}
	for _, e := range next.Endpoints {
		was := before[e.ID]
		if was.Address == e.Address {
			if was.Slot != e.Slot {
				return fmt.Errorf("endpoint %s moved from slot %d to %d", e.ID, was.Slot, e.Slot)
			}
			continue
		}
		alike := func(o catalog.Endpoint) bool { return o.Zone == e.Zone && o.Weight == e.Weight }
		shared := len(members[e.Slot]) > 1
		// A group that appears when no slot is free joins the slot of another, which is then uneven.
		mixed := slices.ContainsFunc(members[e.Slot], func(o catalog.Endpoint) bool { return !alike(o) })
		for slot := uint8(1); slot <= catalog.MaxSlots; slot++ {
			cameFrom := func(o catalog.Endpoint) bool { return before[o.ID].Slot == slot } // an endpoint must not get its former slot
			switch empty := len(members[slot]) == 0; {
			case empty && shared:
				return fmt.Errorf("endpoint %s shares slot %d, although %d is free", e.ID, e.Slot, slot)
			case empty && e.Slot == was.Slot:
				return fmt.Errorf("endpoint %s kept slot %d at a new address, although %d is free", e.ID, e.Slot, slot)
			case empty && !wasUsed[slot] && (wasUsed[e.Slot] || slot < e.Slot):
				return fmt.Errorf("endpoint %s got slot %d, although %d is unused", e.ID, e.Slot, slot)
			case shared && !mixed && !slices.ContainsFunc(members[e.Slot], cameFrom) &&
				slices.ContainsFunc(members[slot], alike) && len(members[slot])+1 < len(members[e.Slot]):
				return fmt.Errorf("endpoint %s got slot %d, although %d has fewer endpoints", e.ID, e.Slot, slot)
			}
		}
	}
	return nil
}
