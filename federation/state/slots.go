package state

import (
	"slices"

	"github.com/federator/federator/catalog"
)

// assignSlots sets the slots of a set's endpoints. old is the set that it replaces, or nil. A slot is a number from 1 to
// [catalog.MaxSlots] by which clients in another network address an endpoint through a gateway.
//
// An endpoint keeps its slot while its ID and address stay the same. Any other endpoint gets a low
// slot that is free. A slot that this same write frees comes last, because clients would keep their
// connections to its previous endpoint. When no slot is free, endpoints of the same zone and weight
// share one.
//
// All replicas must get the same result, so a change to these rules requires a new Raft protocol.
func assignSlots(set, old *catalog.EndpointSet) {
	for i := range set.Endpoints {
		set.Endpoints[i].Slot = 0
	}
	if set.Headless || !slices.ContainsFunc(set.Ports, func(p catalog.Port) bool { return p.Protocol == catalog.TCP }) {
		return // gateways carry only TCP, and no headless services; 0 means no slot
	}
	t := slotTable{groups: map[slotGroupKey]*slotGroup{}}
	waiting := t.keep(set, old)
	free := t.freeSlots()
	if len(waiting) > len(free) {
		prioritize(waiting, len(free))
	}
	unshared := waiting[:min(len(waiting), len(free))]
	for i, w := range unshared {
		// An endpoint whose address has changed must not get its former slot back, so swap that with the next free one.
		next := (i + 1) % len(free)
		if free[i] == w.former {
			free[i], free[next] = free[next], free[i]
		}
	}
	for i, w := range unshared {
		t.assign(w, free[i])
	}
	for _, w := range waiting[len(unshared):] {
		t.assign(w, t.slotToShare(w))
	}
}

func hasSlot(e catalog.Endpoint) bool { return e.Slot != 0 }

// slotTable is the occupancy of the slots of one set. Its arrays are indexed by slot.
type slotTable struct {
	load    [catalog.MaxSlots + 1]int  // how many endpoints have the slot
	wasUsed [catalog.MaxSlots + 1]bool // the old set used the slot
	groups  map[slotGroupKey]*slotGroup
}

type slotGroupKey struct {
	zone   string
	weight uint32
}

// slotGroup describes endpoints that clients treat alike, and that can therefore share a slot.
type slotGroup struct {
	endpoints int
	// slots counts the slots that the group has, or that are reserved for it.
	slots    int
	usesSlot [catalog.MaxSlots + 1]bool
}

// slotRequest is an endpoint that needs a slot. former is its slot before its address changed, or 0.
type slotRequest struct {
	*catalog.Endpoint
	group  *slotGroup
	former uint8
}

// keep gives the unchanged endpoints their old slots, and returns the endpoints that need a new one.
func (t *slotTable) keep(set, old *catalog.EndpointSet) (waiting []slotRequest) {
	var before map[string]catalog.Endpoint
	if old != nil {
		before = endpointsByID(old)
		for i := range old.Endpoints {
			t.wasUsed[old.Endpoints[i].Slot] = true
		}
	}
	for i := range set.Endpoints {
		e := &set.Endpoints[i]
		key := slotGroupKey{e.Zone, e.Weight}
		if t.groups[key] == nil {
			t.groups[key] = new(slotGroup)
		}
		was := before[e.ID]
		request := slotRequest{Endpoint: e, group: t.groups[key], former: was.Slot}
		request.group.endpoints++
		if was.Slot == 0 || was.Address != e.Address {
			waiting = append(waiting, request)
			continue
		}
		if !request.group.usesSlot[was.Slot] {
			request.group.slots++
		}
		t.assign(request, was.Slot)
	}
	return waiting
}

func (t *slotTable) assign(r slotRequest, slot uint8) {
	r.Slot = slot
	r.group.usesSlot[slot] = true
	t.load[slot]++
}

// freeSlots returns the empty slots, in the order in which to use them.
func (t *slotTable) freeSlots() []uint8 {
	var unused, freed []uint8
	for slot := uint8(1); slot <= catalog.MaxSlots; slot++ {
		switch {
		case t.load[slot] > 0:
		case t.wasUsed[slot]:
			freed = append(freed, slot)
		default:
			unused = append(unused, slot)
		}
	}
	return append(unused, freed...)
}

// prioritize moves the n requests that get a free slot to the front. Each slot goes to the group with
// the most endpoints per slot, so every group gets one before any group gets a second.
func prioritize(waiting []slotRequest, n int) {
	for i := range n {
		best := i
		for j := i + 1; j < len(waiting); j++ {
			if a, b := waiting[j].group, waiting[best].group; a.endpoints*b.slots > b.endpoints*a.slots { // the ratios, cross-multiplied
				best = j
			}
		}
		waiting[i], waiting[best] = waiting[best], waiting[i]
		waiting[i].group.slots++
	}
}

// slotToShare returns the least used slot of the endpoint's group, or of all slots if the group has
// none. The endpoint's former slot is the last choice.
func (t *slotTable) slotToShare(r slotRequest) (best uint8) {
	for slot := uint8(1); slot <= catalog.MaxSlots; slot++ {
		candidate := r.group.usesSlot[slot] || r.group.slots == 0
		isLessUsed := slot != r.former && t.load[slot] < t.load[best]
		if candidate && (best == 0 || best == r.former || isLessUsed) {
			best = slot
		}
	}
	r.group.slots = max(r.group.slots, 1) // the rest of a group without a slot joins this endpoint
	return best
}
