package lanes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/test/support/must"
)

// world is the state machine and the catalog of the region west. The region east is in another network.
type world struct {
	t       *testing.T
	catalog *catalog.Catalog
	eastSeq uint64
	// eastGateway is east's gateway, if it has one.
	eastGateway *catalog.Gateway

	mu       sync.Mutex
	state    *state.State
	commands int
	noQuorum bool
	// needsEpoch is the state after "region recover", whose objects are not suspect.
	needsEpoch  bool
	eastRemoved bool
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, catalog: catalog.New("west", "west"), state: state.NewState()}
	must.OK(w.t, w.Write(t.Context(), &state.Found{TrustDomain: "x", Region: "west", Epoch: 1, Founder: "f", Replica: catalog.Replica{
		Name: "a", Region: "west", Cluster: "west-1", DiskID: "d", PeerAddress: "127.0.0.1:1", Recipient: "age1", PublicKey: []byte("k"), MinProtocol: 1, MaxProtocol: state.Protocol,
	}}))
	return w
}

func (w *world) Read(read func(*state.State)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	read(w.state)
}

func (w *world) About() (about state.About) {
	w.Read(func(s *state.State) {
		about = s.About()
		about.NeedsEpoch = w.needsEpoch
	})
	return about
}

func (w *world) Others() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.eastRemoved {
		return nil
	}
	return []string{"east"}
}

func (w *world) Write(_ context.Context, cmd state.Command) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.noQuorum {
		return errors.New("no quorum")
	}
	w.commands++
	envelope, err := state.NewEnvelope(state.Meta{ID: fmt.Sprint(w.commands), Time: time.Now()}, cmd)
	if err != nil {
		return err
	}
	result, _, err := w.state.Apply(envelope)
	if result.Code != "" {
		w.t.Errorf("%T was rejected: %s", cmd, result.Message)
	}
	return errors.Join(err, w.catalog.Reset(w.state.Own(), time.Now()))
}

// lead starts a runner that remembers nothing, as after a change of the leader.
func (w *world) lead() (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		(&Runner{Region: "west", Catalog: w.catalog, Raft: w, Others: w.Others, Log: slog.New(slog.DiscardHandler)}).Lead(ctx)
	})
	return func() { cancel(); running.Wait() }
}

func (w *world) addGateway() {
	spec, _ := json.Marshal(catalog.Gateway{Address: netip.MustParseAddr("10.0.0.1")})
	must.OK(w.t, w.Write(w.t.Context(), &state.PutObject{ObjectKey: catalog.GatewayKey("west", "g"), Spec: spec}))
}

// export replaces the services of east, and lets the runner react.
func (w *world) export(sets ...*catalog.EndpointSet) {
	replica := &catalog.Replica{Name: "a", Region: "east", Network: "other"}
	records := []catalog.Record{{Cluster: &catalog.Cluster{Name: "east-1"}}, {Replica: replica}}
	if w.eastGateway != nil {
		spec, _ := json.Marshal(w.eastGateway)
		version := catalog.ObjectVersion{Generation: w.eastSeq + 1, Region: "east"}
		records = append(records, catalog.Record{Object: &catalog.Object{ObjectKey: catalog.GatewayKey("east", "g"), Spec: spec, Version: version}})
	}
	for _, set := range sets {
		records = append(records, catalog.Record{Set: set})
	}
	w.eastSeq++
	must.OK(w.t, w.catalog.Reset(catalog.Snapshot{Region: "east", Version: catalog.Version{Epoch: 1, Seq: w.eastSeq}, Records: records}, time.Now()))
	w.pass(3 * time.Second)
}

// pass advances the virtual clock.
func (w *world) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// lane returns the lane that clients get for a slot, or 0.
func (w *world) lane(service int, slot uint8) uint16 {
	return w.catalog.Service(target(service, 0).Service).Backends[0].Lanes.Number(80, slot)
}

func TestClientsGetLanesOnceTheRegionHasAGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.lead()()
		headless := setWithSlots(1, 1)
		headless.Headless = true
		if w.export(setWithSlots(0, 1, 2), headless); w.catalog.LaneTable() != nil {
			t.Fatal("a region without gateways has lanes")
		}
		w.addGateway()
		w.pass(3 * time.Second)
		if w.lane(0, 1) == 0 || w.lane(0, 2) == 0 || w.lane(0, 3) == 0 || len(w.catalog.LaneTable().Lanes) != 3 {
			t.Errorf("got %v, want three open lanes to s0 and none to the headless service", w.catalog.LaneTable().Lanes)
		}
	})
}

func TestBalancingLanesOpenOnlyWhenTheRemoteRegionHasAGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.addGateway()
		defer w.lead()()
		for _, step := range []struct {
			name    string
			gateway *catalog.Gateway
			ports   int
		}{
			{"without a gateway", nil, 0},
			{"with a gateway", &catalog.Gateway{Address: netip.MustParseAddr("10.0.0.2"), Advertise: []string{"east:7445"}}, 6},
		} {
			w.eastGateway = step.gateway
			w.export(setWithSlots(0, 1, 2, 3, 4, 5))
			if got := w.catalog.Service(target(0, 0).Service).Backends[0].Lanes.BalancingPorts(80); len(got) != step.ports {
				t.Errorf("%s: got the ports %v, want %d", step.name, got, step.ports)
			}
		}
	})
}

func TestReplacedEndpointsAndANewLeaderNeedNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.addGateway()
		stop := w.lead()
		w.export(setWithSlots(0, 1, 2))
		commands, number := w.commands, w.lane(0, 2)
		w.export(setWithSlots(0, 2))
		stop()
		defer w.lead()()
		w.export(setWithSlots(0, 2, 1))
		w.pass(2 * reuseAfter)
		if w.commands != commands || w.lane(0, 2) != number || number == 0 {
			t.Errorf("got %d writes and lane %d, want none and lane %d", w.commands-commands, w.lane(0, 2), number)
		}
	})
}

func TestLanesAreAllottedWhenTheQuorumReturnsAndReleasedWithTheirService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.addGateway()
		w.noQuorum = true
		defer w.lead()()
		var sets []*catalog.EndpointSet
		for i := range catalog.LanesPerPage { // two pages
			sets = append(sets, setWithSlots(i, 1))
		}
		w.export(sets...)
		w.Read(func(*state.State) { w.noQuorum = false })
		w.pass(5 * time.Second)
		if w.lane(len(sets)-1, 2) == 0 {
			t.Fatal("the last service has no spare lane")
		}
		w.export(sets[0])
		w.pass(releaseAfter)
		if open := catalog.IndexLanes(w.catalog.LaneTable().Lanes); len(open) != 1 || w.lane(0, 1) == 0 {
			t.Errorf("got lanes to %d sets, want only those to s0", len(open))
		}
	})
}

// The replica that survived may have missed the last lanes, whose ports clients still use.
func TestARecoveredRegionAllotsNoLanesBeforeItsNewEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.addGateway()
		w.needsEpoch = true
		defer w.lead()()
		w.export(setWithSlots(0, 1))
		if table := w.catalog.LaneTable(); table != nil {
			t.Fatalf("got the lanes %v, want none", table.Lanes)
		}
		w.Read(func(*state.State) { w.needsEpoch = false })
		w.pass(5 * time.Second)
		if w.lane(0, 1) == 0 {
			t.Error("got no lane in the new epoch")
		}
	})
}

func TestALeaderWithoutTheDataOfARegionKeepsItsLanesUntilItIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.addGateway()
		stop := w.lead()
		w.export(setWithSlots(0, 1))
		stop()
		w.catalog.Forget("east") // as if the cache of imports was lost
		defer w.lead()()
		w.pass(2 * reuseAfter)
		if open := catalog.IndexLanes(w.catalog.LaneTable().Lanes); len(open) != 1 {
			t.Fatalf("got %v, want the lanes to stay open", w.catalog.LaneTable().Lanes)
		}
		w.Read(func(*state.State) { w.eastRemoved = true })
		w.pass(3 * releaseAfter)
		if open := catalog.IndexLanes(w.catalog.LaneTable().Lanes); len(open) != 0 {
			t.Errorf("got %v, want the lanes to a removed region to be released", w.catalog.LaneTable().Lanes)
		}
	})
}
