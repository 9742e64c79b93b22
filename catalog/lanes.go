package catalog

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Clients cannot dial an endpoint in another network. They dial a port of a local gateway instead, which tunnels the connection to
// that endpoint. Such a forwarding is a lane. It names the endpoint by its slot, a small number that is stable within its set.
//
// A balancing lane leads to all preferred endpoints of a set instead, and the remote gateway chooses one for each connection. It is for
// the readers of EndpointSlices, many of which keep only one port for each address. Its slot is above [MaxSlots].
// A set can have several, because kube-proxy weighs a cluster by its number of addresses and ports.

// KindLanes is the kind of a [LanePage]. See [LanePageKey] for its name.
const KindLanes ObjectKind = "lanes"

// The limits of lanes. Their ports lie below the ephemeral ports of Linux.
const (
	// MaxSlots is the highest [Endpoint.Slot].
	MaxSlots = 32
	// MaxBalancingLanes is the limit for one port of a set. With two ports each, they offer as many ports as the slots do.
	MaxBalancingLanes = MaxSlots / 2
	// FirstLanePort and LastLanePort bound the ports of all lanes.
	FirstLanePort = 10240
	LastLanePort  = 32767
	// MaxLanes is the number of lanes that a region can have. Each has two ports.
	MaxLanes = (LastLanePort + 1 - FirstLanePort) / 2
	// LanesPerPage keeps a [LanePage] with the longest names below [MaxSpec].
	LanesPerPage = 128
)

// LaneTarget is where a lane leads: to the endpoints in one slot of a set in another network.
type LaneTarget struct {
	SetKey
	// Port is the number of one of the set's TCP ports. An endpoint may listen on another.
	Port uint16 `json:"port"`
	Slot uint8  `json:"slot"`
}

// Balances reports whether the target is that of a balancing lane.
func (t LaneTarget) Balances() bool { return t.Slot > MaxSlots }

// LaneState is a step in the life of a lane.
type LaneState string

// The states of a lane.
const (
	// LaneOpening means that gateways listen, or are about to. Clients do not get the lane yet.
	LaneOpening LaneState = "opening"
	// LaneOpen means that clients get the lane.
	LaneOpen LaneState = "open"
	// LaneReleased means that nothing listens. The ports stay unused for a while, because stale clients may still dial them.
	LaneReleased LaneState = "released"
)

// Lane is a pair of ports on every gateway of a region. A connection to either port is tunnelled to
// the target. [TunnelGeneration] explains why there are two.
type Lane struct {
	// Number is the first port, which is even. The second port follows it.
	Number uint16 `json:"number"`
	LaneTarget
	State LaneState `json:"state"`
	// Since is when the lane entered its state, by the clock of the region's leader.
	Since time.Time `json:"since"`
}

// Page returns the number of the page that stores the lane.
func (l *Lane) Page() int { return (int(l.Number) - FirstLanePort) / 2 / LanesPerPage }

// LanePage stores the lanes in one range of ports, ordered by number.
type LanePage struct {
	Lanes []Lane `json:"lanes"`
}

// LanePageKey returns the key of one of a region's pages. The name is REGION/PAGE.
func LanePageKey(region string, page int) ObjectKey {
	return ObjectKey{KindLanes, fmt.Sprintf("%s/%02d", region, page)}
}

// ReadLanes decodes a page of a region. It returns nil unless that region wrote the object, and
// leaves out invalid lanes.
func ReadLanes(region string, o *Object) []Lane {
	var page LanePage
	if o == nil || o.Kind != KindLanes || o.Deleted || o.Version.Region != region || json.Unmarshal(o.Spec, &page) != nil {
		return nil
	}
	var lanes []Lane
	for _, l := range page.Lanes {
		inOrder := len(lanes) == 0 || lanes[len(lanes)-1].Number < l.Number
		if inOrder && l.valid() && o.ObjectKey == LanePageKey(region, l.Page()) {
			lanes = append(lanes, l)
		}
	}
	return lanes
}

func (l *Lane) valid() bool {
	validNumber := l.Number >= FirstLanePort && l.Number < LastLanePort && l.Number%2 == 0
	validSlot := l.Slot >= 1 && l.Slot <= MaxSlots+MaxBalancingLanes
	return validNumber && validSlot && l.Port != 0 && l.Service.Validate() == nil && ValidateCluster(l.Cluster) == nil
}

// SetLanes holds the open lanes to one set. Values are immutable.
type SetLanes struct {
	numbers map[portSlot]uint16
}

type portSlot struct {
	port uint16
	slot uint8
}

// Number returns the lane for a TCP port of the set and the slot of an endpoint, or 0 if there is none. l may be nil.
func (l *SetLanes) Number(port uint16, slot uint8) uint16 {
	if l == nil {
		return 0
	}
	return l.numbers[portSlot{port, slot}]
}

// BalancingPorts returns both ports of each balancing lane to a TCP port of the set, in a fixed order. l may be nil.
func (l *SetLanes) BalancingPorts(port uint16) (ports []uint16) {
	for slot := uint8(MaxSlots + 1); l.Number(port, slot) != 0; slot++ {
		ports = append(ports, l.Number(port, slot), l.Number(port, slot)+1)
	}
	return ports
}

// Preference ranks endpoint i by how likely it is to serve. Of the endpoints behind a lane, a gateway uses those that rank highest.
func (b *Backend) Preference(i int) int {
	switch health := b.Health[i]; {
	case health == Healthy || health == Unknown && !b.IsUnproven(i):
		return 4
	case health == Degraded || health == Unknown || b.IsPaused(i):
		return 3
	case b.Closed(i):
		return 0
	case b.IsUnreached(i):
		return 1
	}
	return 2
}

// IndexLanes groups the open lanes by set.
func IndexLanes(lanes []Lane) map[SetKey]*SetLanes {
	bySet := map[SetKey]*SetLanes{}
	for _, l := range lanes {
		if l.State != LaneOpen {
			continue
		}
		if bySet[l.SetKey] == nil {
			bySet[l.SetKey] = &SetLanes{numbers: map[portSlot]uint16{}}
		}
		bySet[l.SetKey].numbers[portSlot{l.Port, l.Slot}] = l.Number
	}
	return bySet
}

// LaneTable holds the lanes of one region. Values are immutable.
type LaneTable struct {
	// Lanes is ordered by number, and includes the released ones.
	Lanes []Lane

	pages map[*Object][]Lane // the decoded lanes of each page; a changed page is a new Object
}

// LaneTable returns the lanes of this replica's own region, or nil if it has none. The pointer
// changes only when they do. Watches report such a change as one of the conditions.
func (c *Catalog) LaneTable() *LaneTable {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.lanes.own
}

// laneIndex caches the decoded pages.
type laneIndex struct {
	own   *LaneTable           // the lanes of the local region
	used  *LaneTable           // the lanes that local clients dial: own, unless the region uses another region's gateways
	bySet map[SetKey]*SetLanes // an index of the table in used
}

// updateLanes reads the pages that have changed, and marks the sets whose lanes did.
func (c *Catalog) updateLanes(d *dirty) {
	index, pages := &c.lanes, c.objects.ofKind(KindLanes)
	index.own = readLaneTable(c.region, pages, index.own)
	used := index.own
	if pool := c.gateways.topology.PoolOf(c.region); pool != nil && pool.Region != c.region {
		used = readLaneTable(pool.Region, pages, index.used)
	}
	if used == index.used {
		return
	}
	var next map[SetKey]*SetLanes
	index.used = used
	if used != nil {
		next = IndexLanes(used.Lanes)
	}
	for k, lanes := range next {
		if old := index.bySet[k]; old != nil && maps.Equal(old.numbers, lanes.numbers) {
			next[k] = old
		} else {
			c.services.touchSet(k, d)
		}
	}
	for k := range index.bySet {
		if next[k] == nil {
			c.services.touchSet(k, d)
		}
	}
	index.bySet = next
}

// readLaneTable returns the table of a region. It returns old if the pages are the same.
func readLaneTable(region string, all []*Object, old *LaneTable) *LaneTable {
	pages := slices.DeleteFunc(slices.Clone(all), func(o *Object) bool { return o.Deleted || o.Version.Region != region })
	if len(pages) == 0 {
		return nil
	}
	var known map[*Object][]Lane
	if old != nil {
		known = old.pages
	}
	isNew := func(o *Object) bool { _, ok := known[o]; return !ok }
	if len(known) == len(pages) && !slices.ContainsFunc(pages, isNew) {
		return old
	}
	table := &LaneTable{pages: make(map[*Object][]Lane, len(pages))}
	for _, o := range pages {
		lanes, ok := known[o]
		if !ok {
			lanes = ReadLanes(region, o)
		}
		table.pages[o] = lanes
		table.Lanes = append(table.Lanes, lanes...)
	}
	return table
}
