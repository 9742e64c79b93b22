package lanes

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func target(service int, slot uint8) catalog.LaneTarget {
	return catalog.LaneTarget{SetKey: catalog.SetKey{Cluster: "east-1", Service: catalog.ServiceName{Namespace: "shop", Name: fmt.Sprint("s", service)}}, Port: 80, Slot: slot}
}

func setWithSlots(service int, slots ...uint8) *catalog.EndpointSet {
	set := &catalog.EndpointSet{SetKey: target(service, 0).SetKey, Ports: []catalog.Port{{Protocol: catalog.TCP, Number: 80}, {Name: "dns", Protocol: catalog.UDP, Number: 53}}}
	for i, slot := range slots {
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: fmt.Sprint(i), Weight: 1, Health: catalog.Healthy, Slot: slot})
	}
	return set
}

func TestASetNeedsItsSlotsAndASpareOnEachTCPPort(t *testing.T) {
	for name, tt := range map[string]struct {
		slots []uint8
		want  []urgency // by slot
	}{
		"no endpoints":   {nil, []urgency{spare}},
		"no slots yet":   {[]uint8{0, 0}, []urgency{spare}},
		"a gap":          {[]uint8{4, 2}, []urgency{spare, first, spare, further, spare}},
		"an invalid one": {[]uint8{1, 200}, []urgency{first, spare}},
		"the last slot":  {[]uint8{catalog.MaxSlots}, append(slices.Repeat([]urgency{spare}, catalog.MaxSlots-1), first)},
	} {
		var want []need
		for i, u := range tt.want {
			want = append(want, need{target(0, uint8(i+1)), u})
		}
		if got := appendNeeds(nil, setWithSlots(0, tt.slots...), 0); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

// fullTable returns a table in which only the given number of lanes were never used.
func fullTable(unused int) (lanes []catalog.Lane, needs map[catalog.LaneTarget]urgency) {
	needs = map[catalog.LaneTarget]urgency{}
	for i := range catalog.MaxLanes - unused {
		lanes = append(lanes, catalog.Lane{Number: uint16(catalog.FirstLanePort + 2*i), LaneTarget: target(1000+i, 1), State: catalog.LaneOpen, Since: start})
		needs[target(1000+i, 1)] = first
	}
	return lanes, needs
}

func TestTheLastLanesGoToTheFirstEndpointOfEachService(t *testing.T) {
	lanes, needs := fullTable(reserve)
	needs[target(0, 1)], needs[target(0, 2)], needs[target(0, 3)] = first, further, spare
	a := allot(lanes, needs, nil, start)
	if added := a.lanes[len(lanes):]; len(added) != 1 || added[0].LaneTarget != target(0, 1) || a.missing != 1 {
		t.Errorf("got the new lanes %v and %d missing, want only the first slot and 1 missing", added, a.missing)
	}
}

func TestAReleasedLaneIsReusedLastAndLate(t *testing.T) {
	lanes, needs := fullTable(1)
	for i, released := range []time.Time{start.Add(time.Minute), start} {
		lanes[i].State, lanes[i].Since = catalog.LaneReleased, released
		delete(needs, lanes[i].LaneTarget)
	}
	needs[target(0, 1)], needs[target(1, 1)] = first, first

	early := allot(lanes, needs, nil, start.Add(reuseAfter-time.Second))
	if early.missing != 1 || !slices.Equal(early.lanes[:2], lanes[:2]) {
		t.Errorf("got %d missing and the lanes %v, want 1 missing and no reuse yet", early.missing, early.lanes[:2])
	}
	late := allot(lanes, needs, nil, start.Add(2*reuseAfter))
	if late.missing != 0 || late.lanes[0] != lanes[0] || late.lanes[1].LaneTarget != target(1, 1) || late.lanes[catalog.MaxLanes-1].LaneTarget != target(0, 1) {
		t.Errorf("got the lanes %v, want the unused number first and then the one released longest ago", late.lanes[:2])
	}
}

// Whatever comes and goes, a number leads to one target, and every need is met after a second.
func TestLanesFollowTheNeeds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var a allotment
		now, needs := start, map[catalog.LaneTarget]urgency{}
		lastNeeded, numbers := map[catalog.LaneTarget]time.Time{}, map[catalog.LaneTarget]uint16{}
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			changed := target(rapid.IntRange(0, 2).Draw(t, "service"), rapid.Uint8Range(1, 2).Draw(t, "slot"))
			if _, needed := needs[changed]; needed {
				delete(needs, changed)
				lastNeeded[changed] = now
			} else {
				needs[changed] = first
			}
			before := catalog.IndexLanes(a.lanes)
			a = allot(a.lanes, needs, a.unneeded, now)
			for _, l := range a.lanes {
				if l.LaneTarget == changed && l.State == catalog.LaneOpen && before[l.SetKey].Number(l.Port, l.Slot) == 0 {
					t.Fatalf("%v is open before the gateways could listen", l)
				}
			}
			end := now.Add(rapid.SampledFrom([]time.Duration{openAfter, time.Minute, releaseAfter, 2 * reuseAfter}).Draw(t, "wait"))
			for !a.again.IsZero() && !a.again.After(end) {
				a = allot(a.lanes, needs, a.unneeded, a.again)
			}
			now = end
			open := 0
			for _, l := range a.lanes {
				if n := numbers[l.LaneTarget]; n != 0 && n != l.Number {
					t.Fatalf("%v had the number %d", l, n)
				}
				numbers[l.LaneTarget] = l.Number
				_, needed := needs[l.LaneTarget]
				if needed && l.State == catalog.LaneOpen {
					open++
				}
				if due := !needed && now.Sub(lastNeeded[l.LaneTarget]) >= releaseAfter; due != (l.State == catalog.LaneReleased) {
					t.Fatalf("%v was last needed %s ago", l, now.Sub(lastNeeded[l.LaneTarget]))
				}
			}
			if open != len(needs) {
				t.Fatalf("%d of %d needed lanes are open", open, len(needs))
			}
		}
	})
}
