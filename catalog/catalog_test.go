package catalog

import (
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

var (
	t0       = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	checkout = ServiceName{"shop", "checkout"}
)

// set returns a cluster's export of shop/checkout on port 80, with a healthy endpoint for each ID.
func set(cluster string, ids ...string) *EndpointSet {
	s := &EndpointSet{
		SetKey:    SetKey{cluster, checkout},
		Ports:     []Port{{Name: "http", Protocol: TCP, Number: 80}},
		CreatedAt: t0,
	}
	for i, id := range ids {
		s.Endpoints = append(s.Endpoints, Endpoint{
			ID:      id,
			Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}),
			Weight:  1,
			Health:  Healthy,
		})
	}
	return s
}

// firstSeq is the sequence number of a region's first snapshot.
const firstSeq = 1

// resetWest replaces the state of the region west by a snapshot with the sequence number seq, in epoch 1.
func resetWest(c *Catalog, seq uint64, records ...Record) error {
	return c.Reset(Snapshot{Region: "west", Version: Version{Epoch: 1, Seq: seq}, Records: records}, t0)
}

func healthOf(c *Catalog) []Health {
	s := c.Service(checkout)
	if s == nil {
		return nil
	}
	var out []Health
	for _, b := range s.Backends {
		out = append(out, b.Health...)
	}
	return out
}

func healthDelta(id string, h Health, seq uint64) HealthDelta {
	return HealthDelta{
		Cluster: "w1",
		Changes: []HealthChange{{Service: checkout, Endpoint: id, Health: h, Version: HealthVersion{Epoch: 1, Tenure: 256, Seq: seq}}},
	}
}

// The catalog is at sequence number 5, and receives delta 7 without delta 6.
func TestApplyRejectsGap(t *testing.T) {
	c := New("west", "west")
	if err := resetWest(c, 5, Record{Set: set("w1", "a")}); err != nil {
		t.Fatal(err)
	}
	err := c.Apply(Delta{Region: "west", Version: Version{Epoch: 1, Seq: 7}, Deletes: []RecordKey{"set/w1/shop/checkout"}}, t0)
	if !errors.Is(err, ErrGap) {
		t.Fatalf("expected ErrGap, found %v", err)
	}
	if c.Service(checkout) == nil || c.Version("west") != (Version{Epoch: 1, Seq: 5}) {
		t.Fatal("a refused delta must not change the view")
	}
}

// West moves from epoch 1 to epoch 2. A delta cannot cross epochs, even with the next sequence number. Only a snapshot can.
func TestNewEpochRequiresSnapshot(t *testing.T) {
	c := New("west", "west")
	_ = resetWest(c, 5, Record{Set: set("w1", "a")}) // epoch 1, sequence 5
	if err := c.Apply(Delta{Region: "west", Version: Version{Epoch: 2, Seq: 6}}, t0); !errors.Is(err, ErrGap) {
		t.Fatalf("expected ErrGap, found %v", err)
	}
	if err := c.Reset(Snapshot{Region: "west", Version: Version{Epoch: 2, Seq: 1}}, t0); err != nil {
		t.Fatal(err)
	}
	if c.Service(checkout) != nil {
		t.Fatal("the snapshot of the new epoch holds no service, the view still does")
	}
	_ = resetWest(c, 99, Record{Set: set("w1", "a")}) // epoch 1 again, with a much higher sequence
	if c.Service(checkout) != nil {
		t.Fatal("a snapshot of an older epoch must be ignored")
	}
}

// Gossip reports endpoint a as unhealthy. The change applies at once, but expires ("lapses") after HealthLapse unless west's
// replicated state confirms it.
func TestGossipedHealthLapsesUnlessConfirmed(t *testing.T) {
	c := New("east", "east")
	_ = resetWest(c, firstSeq, Record{Cluster: &Cluster{Name: "w1"}}, Record{Set: set("w1", "a", "b")})
	if n := len(c.ApplyHealth(healthDelta("a", Unhealthy, 1), t0)); n != 1 {
		t.Fatalf("expected one fresh change, found %d", n)
	}
	if diff := cmp.Diff([]Health{Unhealthy, Healthy}, healthOf(c)); diff != "" {
		t.Fatalf("-want +got:\n%s", diff)
	}
	c.Advance(t0.Add(HealthLapse - 1))
	if healthOf(c)[0] != Unhealthy {
		t.Fatal("lapsed too early")
	}
	c.Advance(t0.Add(HealthLapse))
	if healthOf(c)[0] != Healthy {
		t.Fatal("an unconfirmed change must lapse")
	}
	if n := len(c.ApplyHealth(healthDelta("a", Unhealthy, 1), t0.Add(HealthLapse))); n != 0 {
		t.Fatal("a late copy of a lapsed change must not count again")
	}
	// West's stream finally confirms the change, to which healthDelta gave epoch 1, tenure 256 and sequence 1.
	_ = c.Apply(Delta{Region: "west", Version: Version{Epoch: 1, Seq: 2}, Upserts: []Record{
		{Cluster: &Cluster{Name: "w1", Confirmed: HealthVersion{Epoch: 1, Tenure: 256, Seq: 1}}},
		{Health: &HealthTable{SetKey: SetKey{"w1", checkout}, Health: map[string]Health{"a": Unhealthy}}},
	}}, t0)
	if healthOf(c)[0] != Unhealthy || len(c.PendingHealth("w1")) != 0 {
		t.Fatal("a confirmed change must count and no longer be pending")
	}
}

// The registry assigns cluster w1 to west. South publishes endpoints for both w1 and its own cluster s1. Only those of s1 are used.
func TestOwnershipIgnoresForeignCluster(t *testing.T) {
	c := New("east", "west") // west is the authority region, so its Region records are the registry
	_ = resetWest(c, firstSeq,
		Record{Region: &Region{Name: "west", Epoch: 1, Clusters: []string{"w1"}, Authority: true}},
		Record{Region: &Region{Name: "south", Epoch: 1, Clusters: []string{"s1"}}},
		Record{Set: set("w1", "a")})
	_ = c.Reset(Snapshot{
		Region:  "south",
		Version: Version{Epoch: 1, Seq: 1},
		Records: []Record{{Set: set("w1", "evil")}, {Set: set("s1", "b")}},
	}, t0)
	s := c.Service(checkout)
	// Backends are ordered by region: south's s1, and then west's w1 with its endpoint a.
	if len(s.Backends) != 2 {
		t.Fatalf("got %+v, want one backend for each of s1 and w1", s.Backends)
	}
	south, west := s.Backends[0], s.Backends[1]
	if south.Region != "south" || south.Set.Cluster != "s1" {
		t.Errorf("got %+v, want the cluster s1 of south", south)
	}
	if got := west.Set.Endpoints[0].ID; got != "a" {
		t.Errorf("the endpoint of w1: got %q, want a", got)
	}
}

// Only south exports shop/checkout. The authority region west first registers south, and then marks it as removed.
func TestRemovedRegionIsNotServed(t *testing.T) {
	c := New("east", "west")
	_ = resetWest(c, firstSeq, Record{Region: &Region{Name: "south", Epoch: 3, Clusters: []string{"s1"}}})
	_ = c.Reset(Snapshot{Region: "south", Version: Version{Epoch: 3, Seq: 1}, Records: []Record{{Set: set("s1", "b")}}}, t0)
	if c.Service(checkout) == nil {
		t.Fatal("the service of south must be served before the region is removed")
	}
	_ = c.Apply(Delta{
		Region:  "west",
		Version: Version{Epoch: 1, Seq: 2},
		Upserts: []Record{{Region: &Region{Name: "south", Epoch: 3, Clusters: []string{"s1"}, Removed: true}}},
	}, t0)
	if c.Service(checkout) != nil {
		t.Fatal("a removed region's endpoints must leave the view")
	}
}

// Two clusters disagree on a service's type, affinity and http port. The older export wins each conflict, and the younger cluster
// is reported. The metrics port conflicts with nothing, so it is added.
func TestConflictOldestExportWins(t *testing.T) {
	old, young := set("w1", "a"), set("w2", "b") // set exports the port http as 80
	young.CreatedAt = t0.Add(time.Hour)
	young.Headless = true
	old.AffinitySeconds = 60
	young.Ports = []Port{{Name: "http", Protocol: TCP, Number: 8080}, {Name: "metrics", Protocol: TCP, Number: 9090}}
	c := New("east", "east")
	_ = resetWest(c, firstSeq, Record{Set: young}, Record{Set: old})
	s := c.Service(checkout)
	want := []Port{{Name: "http", Protocol: TCP, Number: 80}, {Name: "metrics", Protocol: TCP, Number: 9090}}
	if diff := cmp.Diff(want, s.Ports); diff != "" {
		t.Fatalf("-want +got:\n%s", diff)
	}
	var reasons []ConflictReason
	for _, c := range s.Conflicts {
		if c.Cluster != young.Cluster || c.Message == "" {
			t.Errorf("expected a conflict of cluster %s, found %+v", young.Cluster, c)
		}
		reasons = append(reasons, c.Reason)
	}
	if diff := cmp.Diff([]ConflictReason{TypeConflict, SessionAffinityConflict, PortConflict}, reasons); diff != "" {
		t.Errorf("conflicts (-want +got):\n%s", diff)
	}
	if s.Headless || s.AffinitySeconds != 60 {
		t.Fatalf("expected a ClusterSetIP service with affinity of 60 s, found headless=%v and %d", s.Headless, s.AffinitySeconds)
	}
}

// The clusters w1 and w2 export the same port of shop/checkout with different application protocols. The older export wins.
func TestConflictOnAppProtocol(t *testing.T) {
	old, young := set("w1", "a"), set("w2", "b")
	young.CreatedAt = t0.Add(time.Hour)
	old.Ports = []Port{{Name: "http", Protocol: TCP, Number: 80, AppProtocol: "http"}}
	young.Ports = []Port{{Name: "http", Protocol: TCP, Number: 80, AppProtocol: "kubernetes.io/h2c"}}
	c := New("east", "east")
	_ = resetWest(c, firstSeq, Record{Set: young}, Record{Set: old})
	s := c.Service(checkout)
	if diff := cmp.Diff(old.Ports, s.Ports); diff != "" {
		t.Errorf("ports (-want +got):\n%s", diff)
	}
	if len(s.Conflicts) != 1 || s.Conflicts[0].Reason != PortConflict {
		t.Errorf("got %+v, want one port conflict", s.Conflicts)
	}
}

// The writer's clock is an hour ahead: it started the evacuation at 01:00, and this replica learns of it at 00:00 (t0). By the
// writer's timestamps it would last until 01:10, but the replica counts the ten minutes itself.
func TestEvacuationEndsDespiteClockSkew(t *testing.T) {
	c := New("east", "east")
	o := &Object{ObjectKey: ObjectKey{KindEvacuation, "west"}, Version: ObjectVersion{1, 1, "west"},
		Spec: []byte(`{"region":"west","started":"2026-01-01T01:00:00Z","duration":"10m"}`)}
	_ = resetWest(c, firstSeq, Record{Object: o})
	if len(c.ScopedEvacuations()) == 0 {
		t.Fatal("the evacuation must be in force as soon as it is learned")
	}
	c.Advance(t0.Add(10 * time.Minute))
	if len(c.ScopedEvacuations()) > 0 {
		t.Fatal("the evacuation must end 10 minutes after it was learned")
	}
}

// An evacuation of 10 minutes is renewed after 5. The writer's clock is ahead, so only this replica's timers can end it.
func TestRenewedEvacuationIgnoresEarlierTimer(t *testing.T) {
	c := New("east", "east")
	// Generation 1 arrives at minute 0, and its renewal at minute 5.
	for generation := uint64(1); generation <= 2; generation++ {
		o := &Object{ObjectKey: ObjectKey{KindEvacuation, "west"}, Version: ObjectVersion{generation, 1, "west"},
			Spec: []byte(`{"region":"west","started":"2026-01-01T01:00:00Z","duration":"10m"}`)}
		if err := resetWest(c, generation, Record{Object: o}); err != nil {
			t.Fatal(err)
		}
		c.Advance(t0.Add(5 * time.Minute))
	}
	// The timer of generation 1 would have fired at minute 10.
	before := c.ScopedEvacuations()
	c.Advance(t0.Add(11 * time.Minute))
	if !slices.Equal(c.ScopedEvacuations(), before) {
		t.Error("the evacuation has changed before its end")
	}
	c.Advance(t0.Add(15 * time.Minute))
	if len(c.ScopedEvacuations()) > 0 {
		t.Error("the evacuation must end 10 minutes after its renewal")
	}
}

func TestWatchReportsAllChanges(t *testing.T) {
	c := New("west", "west")
	w := c.Watch()
	defer w.Close()
	<-w.Changed()
	if !w.Take().All {
		t.Fatal("a new watch must report everything")
	}

	// West exports shop/checkout. The watch wakes up again, and names only that service.
	_ = resetWest(c, firstSeq, Record{Set: set("w1", "a")})
	<-w.Changed()
	if diff := cmp.Diff([]ServiceName{checkout}, w.Take().Services); diff != "" {
		t.Fatalf("-want +got:\n%s", diff)
	}
}

// history holds the changes that a region published. A reader receives a random part of them.
type history struct {
	snapshots []Snapshot
	deltas    []Delta
	health    []HealthDelta
}

// drawHistory generates a region's history: sets are added and removed, and health changes are gossiped and committed.
func drawHistory(t *rapid.T) history {
	var h history
	source := New("west", "west")
	v, hv := Version{Epoch: 1, Seq: 0}, HealthVersion{Epoch: 1, Tenure: 256, Seq: 0}
	records := []Record{{Cluster: &Cluster{Name: "w1"}}}
	tables := map[string]Health{}
	if err := source.Reset(Snapshot{Region: "west", Version: Version{Epoch: 1, Seq: 1}, Records: records}, t0); err != nil {
		t.Fatal(err)
	}
	v.Seq = 1
	snap := func() { s, _ := source.Snapshot("west"); h.snapshots = append(h.snapshots, s) }
	snap()
	for range rapid.IntRange(1, 30).Draw(t, "steps") {
		v.Seq++
		d := Delta{Region: "west", Version: v}
		switch rapid.IntRange(0, 3).Draw(t, "step") {
		case 0:
			d.Upserts = []Record{{
				Set: set("w1", rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"a", "b", "c"}), 1, 3, rapid.ID).Draw(t, "ids")...),
			}}
		case 1:
			hv.Seq++
			id, to := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "id"), rapid.SampledFrom([]Health{Healthy, Unhealthy}).Draw(t, "health")
			tables[id] = to
			h.health = append(h.health, HealthDelta{Cluster: "w1", Changes: []HealthChange{{checkout, id, to, hv}}})
			v.Seq--
			continue
		case 2:
			d.Deletes = []RecordKey{"set/w1/shop/checkout"}
		case 3:
			folded := map[string]Health{}
			for id, to := range tables {
				folded[id] = to
			}
			d.Upserts = []Record{
				{Cluster: &Cluster{Name: "w1", Confirmed: hv}},
				{Health: &HealthTable{SetKey: SetKey{"w1", checkout}, Health: folded}},
			}
		}
		h.deltas = append(h.deltas, d)
		if err := source.Apply(d, t0); err != nil {
			t.Fatal(err)
		}
		if rapid.Bool().Draw(t, "snapshot") {
			snap()
		}
	}
	snap()
	return h
}

// A catalog receives a region's snapshots, deltas and gossip in any order, with losses and duplicates. Once it has caught up, it must
// equal a reference catalog that received only the final snapshot and the gossip in order.
func TestCatalogConvergesDespiteReorderingLossAndDuplicates(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t)
		last := h.snapshots[len(h.snapshots)-1]
		reference := New("east", "east")
		_ = reference.Reset(last, t0)
		for _, d := range h.health {
			reference.ApplyHealth(d, t0)
		}
		c := New("east", "east")
		for range rapid.IntRange(0, 60).Draw(t, "messages") {
			switch rapid.IntRange(0, 2).Draw(t, "kind") {
			case 0:
				_ = c.Reset(rapid.SampledFrom(h.snapshots).Draw(t, "snapshot"), t0)
			case 1:
				if len(h.deltas) > 0 {
					_ = c.Apply(rapid.SampledFrom(h.deltas).Draw(t, "delta"), t0)
				}
			case 2:
				if len(h.health) > 0 {
					c.ApplyHealth(rapid.SampledFrom(h.health).Draw(t, "health"), t0)
				}
			}
		}
		// In production the stream eventually catches up, and anti-entropy delivers the owner's pending health changes.
		_ = c.Reset(last, t0)
		for _, i := range rapid.Permutation(indexes(len(h.health))).Draw(t, "order") {
			c.ApplyHealth(h.health[i], t0)
		}
		if want, got := reference.Service(checkout), c.Service(checkout); !reflect.DeepEqual(got, want) {
			t.Fatalf("views differ: %+v, want %+v", got, want)
		}
		if diff := cmp.Diff(healthOf(reference), healthOf(c)); diff != "" {
			t.Fatalf("health differs:\n%s", diff)
		}
		if diff := cmp.Diff(reference.Conditions().Localities, c.Conditions().Localities, cmp.AllowUnexported()); diff != "" {
			t.Fatalf("localities differ:\n%s", diff)
		}
		if diff := cmp.Diff(reference.HealthDigests(), c.HealthDigests()); diff != "" {
			t.Fatalf("digests differ:\n%s", diff)
		}
	})
}

func indexes(n int) []int {
	out := make([]int, n)
	for i := range out {
		out[i] = i
	}
	return out
}

// A gossiped health change expires after HealthLapse unless the region's stream confirms it. While that stream is down, HoldHealth
// keeps the change, and the period starts again when the stream returns.
func TestHoldHealthRestartsTheLapse(t *testing.T) {
	c := New("east", "east")
	_ = resetWest(c, firstSeq, Record{Cluster: &Cluster{Name: "w1"}}, Record{Set: set("w1", "a", "b")})
	// Endpoint a is healthy in west's records, and only gossip says that it has failed.
	c.ApplyHealth(healthDelta("a", Unhealthy, 1), t0)
	streamReturns := t0.Add(2 * healthRetention) // long after all replicas would normally have dropped the change
	for now := t0; !now.After(streamReturns); now = now.Add(HealthLapse / 2) {
		c.HoldHealth([]string{"west"}, now)
		c.Advance(now)
	}
	c.Advance(streamReturns.Add(HealthLapse - 1))
	if got := healthOf(c)[0]; got != Unhealthy {
		t.Fatalf("the endpoint is %s before the stream has been current for %s", got, HealthLapse)
	}
	c.Advance(streamReturns.Add(HealthLapse))
	if got := healthOf(c)[0]; got != Healthy {
		t.Fatalf("the endpoint is %s, although a current stream has not confirmed that", got)
	}
}

// Both sides of a partition can admit a cluster named w1, and the registry gives that name to west. Neither the newer health version
// of south's w1 nor its deletion may discard the gossiped failure in west's w1.
func TestGossipedHealthIgnoresAnotherRegionsClusterOfTheSameName(t *testing.T) {
	c := New("east", "west")
	_ = resetWest(c, firstSeq,
		Record{Region: &Region{Name: "west", Epoch: 1, Clusters: []string{"w1"}, Authority: true}},
		Record{Cluster: &Cluster{Name: "w1"}},
		Record{Set: set("w1", "a", "b")})
	c.ApplyHealth(healthDelta("a", Unhealthy, 1), t0)
	// The failure was gossiped in epoch 1. Confirming epoch 9 for west's w1 would discard it.
	namesake := Record{Cluster: &Cluster{Name: "w1", Confirmed: HealthVersion{Epoch: 9}}}
	for _, south := range []Snapshot{
		{Region: "south", Version: Version{Epoch: 1, Seq: 1}, Records: []Record{namesake}},
		{Region: "south", Version: Version{Epoch: 1, Seq: 2}}, // it deletes the cluster
	} {
		if err := c.Reset(south, t0); err != nil {
			t.Fatal(err)
		}
		if got := healthOf(c)[0]; got != Unhealthy {
			t.Fatalf("after version %s of south, the failed endpoint of west is %s", south.Version, got)
		}
	}
}
