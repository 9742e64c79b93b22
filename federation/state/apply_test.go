package state

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/federation/catalog"
)

func TestApplyRequiresFoundedRegion(t *testing.T) {
	f := newFixture(t)
	f.refuse(&AddCluster{Cluster: "west-1"}, ErrNotFounded)
	if _, ok := f.s.Export(); ok {
		t.Fatal("an unfounded region exports")
	}
}

func TestFoundingIsIdempotentForTheFounderOnly(t *testing.T) {
	f := newFoundedFixture(t)
	if _, delta := f.accept(foundUSWest()); delta != nil {
		t.Fatal("repeating it changed something")
	}
	other := foundUSWest()
	other.Founder = "someone else"
	f.refuse(other, ErrFounded)
}

func TestApplyProducesOneDeltaPerChange(t *testing.T) {
	f := newFoundedFixture(t)
	before := f.s.Version()
	_, delta := f.accept(putSet("west-1", "file", "checkout", "e1", "e2"))
	if delta == nil || delta.Version.Seq != before.Seq+1 || len(delta.Upserts) != 1 {
		t.Fatalf("got the delta %+v, want one upsert in the version after %v", delta, before)
	}
	if _, delta := f.accept(putSet("west-1", "file", "checkout", "e1", "e2")); delta != nil {
		t.Fatal("an identical write made a delta")
	}
	if _, delta := f.accept(&CreateToken{ID: "t", Hash: sha256Of("s"), Purpose: "replica", Expires: testTime.Add(time.Hour)}); delta != nil {
		t.Fatal("a token, which is not exported, made a delta")
	}
	if got := f.s.Version().Seq; got != before.Seq+1 {
		t.Fatalf("seq %d, expected %d", got, before.Seq+1)
	}
}

func TestApplyDeduplicatesCommandIDs(t *testing.T) {
	f := newFoundedFixture(t)
	first, _, err := f.doID("same", &GrantLease{Cluster: "west-1", Owner: "a"})
	if err != nil {
		t.Fatal(err)
	}
	again, delta, _ := f.doID("same", &GrantLease{Cluster: "west-1", Owner: "a"})
	if diff := cmp.Diff(first, again); diff != "" || delta != nil {
		t.Fatalf("a retry ran again: %s", diff)
	}
	if got := f.s.Cluster("west-1").HealthTerm; got != leaseStep {
		t.Fatalf("got term %d, want %d, the term of the first lease", got, leaseStep)
	}
}

func TestDedupeIsBounded(t *testing.T) {
	f := newFoundedFixture(t)
	for range dedupeLimit + 10 {
		f.accept(&Audit{Action: "x", Target: "y"})
	}
	if len(f.s.seen.items) != dedupeLimit || len(f.s.seen.order) != dedupeLimit {
		t.Fatalf("%d ids are remembered, want dedupeLimit", len(f.s.seen.items))
	}
}

func TestAdmitsOnlyRegisteredServers(t *testing.T) {
	if !NewState().Admits("leader.disk") {
		t.Fatal("a replica without state must admit any server, or its leader could not reach it")
	}
	s := newFoundedFixture(t).s
	if !s.Admits("a.da") || s.Admits("a.other") || s.Admits("b.db") {
		t.Fatal("want only the registered replica a with its disk da to be admitted")
	}
}

func TestReplicaNames(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(&AdmitReplica{replica("b", "west-2")})
	if f.s.Cluster("west-2") == nil {
		t.Fatal("the replica's cluster is not known")
	}
	if _, delta := f.accept(&AdmitReplica{replica("b", "west-2")}); delta != nil {
		t.Fatal("admitting the same key twice changed something")
	}
	other := replica("b", "west-2")
	other.PublicKey = []byte("another")
	f.refuse(&AdmitReplica{other}, ErrNameTaken)
	foreign := replica("c", "west-2")
	foreign.Region = "eu-central"
	f.refuse(&AdmitReplica{foreign}, ErrInvalid)
	f.accept(&GrantLease{Cluster: "west-2", Owner: "b"})
	f.accept(&RemoveReplica{Name: "b"})
	if c := f.s.Cluster("west-2"); c.HealthOwner != "" || c.HealthTerm != 256 {
		t.Fatalf("the lease of a removed replica stays: %+v", c)
	}
	f.accept(&RemoveReplica{Name: "b"})
	f.refuse(&UpdateReplica{replica("b", "west-2")}, ErrNotFound)
	f.accept(&AdmitReplica{other})
}

func TestUpdateReplicaKeepsImmutableFields(t *testing.T) {
	f := newFoundedFixture(t)
	next := replica("a", "elsewhere")
	next.PeerAddress, next.PublicKey, next.Recipient = "127.0.0.1:9", nil, ""
	f.accept(&UpdateReplica{next})
	got := f.s.Replica("a")
	if got.Cluster != "west-1" || got.PeerAddress != "127.0.0.1:9" || string(got.PublicKey) != "key-a" || got.Recipient != "age1a" || !got.JoinedAt.Equal(testTime) {
		t.Fatalf("got %+v, want the new peer address, with the original cluster, key, recipient and join time", got)
	}
}

func TestPutSetsEnforcesSourceOwnership(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(putSet("west-1", "file", "checkout", "e1"))
	f.refuse(putSet("west-1", "api", "checkout", "e9"), ErrSourceTaken)
	f.refuse(&PutSets{Cluster: "west-1", Source: "api", Deletes: []catalog.ServiceName{service("checkout")}}, ErrSourceTaken)
	f.refuse(putSet("nowhere", "file", "checkout", "e1"), ErrNotFound)
	// One refused set refuses the whole command.
	both := putSet("west-1", "api", "cart", "e1")
	both.Upserts = append(both.Upserts, set("west-1", "api", "checkout", "e1"))
	f.refuse(both, ErrSourceTaken)
	_, delta := f.accept(&PutSets{Cluster: "west-1", Source: "file", Deletes: []catalog.ServiceName{service("checkout"), service("never-there")}})
	if len(delta.Deletes) != 1 {
		t.Fatalf("got %+v, want only the existing service to be deleted", delta)
	}
	f.accept(putSet("west-1", "api", "checkout", "e9"))
}

// The two leases have the terms 256 and 512 (see leaseStep). Writes with the first term are then refused.
func TestLeaseFencesOldTerm(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(&GrantLease{Cluster: "west-1", Owner: "a"})
	f.accept(&GrantLease{Cluster: "west-1", Owner: "a"})
	stale := putSet("west-1", "file", "checkout", "e1")
	stale.Term = 256
	f.refuse(stale, ErrStale)
	stale.Term = 512
	f.accept(stale)
	f.refuse(&SetClusterStatus{Cluster: "west-1", SourceError: "gone", Term: 256}, ErrStale)
	f.refuse(&GrantLease{Cluster: "west-1", Owner: "stranger"}, ErrNotFound)
	f.refuse(&GrantLease{Cluster: "west-1", Owner: "a", Expect: ptr(uint64(256))}, ErrConflict)
}

// The first lease has term 256, and the next one 512. The terms between belong to replicas that took over without a Raft leader.
func TestFoldedHealth(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(putSet("west-1", "file", "checkout", "e1", "e2"))
	f.accept(&GrantLease{Cluster: "west-1", Owner: "a"})
	key := catalog.SetKey{Cluster: "west-1", Service: service("checkout")}
	fold := func(term, seq uint64, endpoint string) *FoldHealth {
		v := catalog.HealthVersion{Epoch: 1, Term: term, Seq: seq}
		return &FoldHealth{Cluster: "west-1", Owner: "a", UpTo: v, Changes: []catalog.HealthChange{
			{Service: service("checkout"), Endpoint: endpoint, Health: catalog.Unhealthy, Version: v}}}
	}
	_, delta := f.accept(fold(256, 1, "e1"))
	if len(delta.Upserts) != 2 || f.s.Health(key).Health["e1"] != catalog.Unhealthy {
		t.Fatalf("got %+v, want the cluster and a health table in which e1 is unhealthy", delta)
	}
	f.accept(fold(256, 2, "unknown-endpoint"))
	if len(f.s.Health(key).Health) != 1 {
		t.Fatal("an unknown endpoint has health")
	}
	f.refuse(fold(256, 1, "e2"), ErrStale)   // already committed up to sequence 2
	f.refuse(fold(255, 9, "e2"), ErrStale)   // an earlier lease
	f.refuse(fold(600, 1, "e2"), ErrInvalid) // a lease that was never granted
	f.accept(fold(258, 1, "e2"))             // a takeover of this lease
	if c := f.s.Cluster("west-1"); c.HealthTerm != 258 || c.Confirmed.Seq != 1 {
		t.Fatalf("%+v", c)
	}
	f.refuse(fold(257, 5, "e2"), ErrStale) // the lower-ranked takeover
	other := fold(258, 2, "e1")
	other.UpTo.Epoch, other.Changes[0].Version.Epoch = 2, 2
	f.refuse(other, ErrStale)
	// The next lease is above every takeover.
	f.accept(&GrantLease{Cluster: "west-1", Owner: "a"})
	if got := f.s.Cluster("west-1").HealthTerm; got != 512 {
		t.Fatalf("term %d", got)
	}
	// Health is forgotten for an endpoint that changes its address (e1) or is removed (e2).
	moved := putSet("west-1", "file", "checkout", "e2", "e1")
	moved.Upserts[0].Endpoints = moved.Upserts[0].Endpoints[1:] // e1 alone, at e2's address
	f.accept(moved)
	if f.s.Health(key) != nil {
		t.Fatalf("%+v", f.s.Health(key))
	}
}

func TestClusterStatusAndRemoval(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(&SetClusterStatus{Cluster: "west-1", SourceError: "API server unreachable"})
	f.now = f.now.Add(time.Minute)
	f.accept(&SetClusterStatus{Cluster: "west-1", SourceError: "still unreachable"})
	if c := f.s.Cluster("west-1"); !c.StaleSince.Equal(testTime) {
		t.Fatalf("stale since %v, expected the first loss", c.StaleSince)
	}
	f.accept(&SetClusterStatus{Cluster: "west-1"})
	if c := f.s.Cluster("west-1"); !c.StaleSince.IsZero() || c.SourceError != "" {
		t.Fatalf("got %+v, want the source error to be cleared", c)
	}
	f.refuse(&RemoveCluster{Cluster: "west-1"}, ErrConflict)
	f.accept(&AddCluster{Cluster: "west-9"})
	f.accept(putSet("west-9", "api", "checkout", "e1"))
	_, delta := f.accept(&RemoveCluster{Cluster: "west-9"})
	if len(delta.Deletes) != 2 {
		t.Fatalf("got %+v, want the cluster and its set to be deleted", delta)
	}
}

func TestPutSecretsCompareAndSet(t *testing.T) {
	f := newFoundedFixture(t)
	write := func(expect uint64) *PutSecrets {
		return &PutSecrets{Secrets: []SecretWrite{{Name: "keyring", Blob: []byte("sealed"), Recipients: []string{"age1a"}, Expect: expect}}}
	}
	f.accept(write(0))
	f.refuse(write(0), ErrConflict)
	two := write(1)
	two.Secrets = append(two.Secrets, SecretWrite{Name: "ca", Blob: []byte("x"), Recipients: []string{"y"}, Expect: 7})
	f.refuse(two, ErrConflict)
	f.accept(write(1))
	if s, ok := f.s.Secret("keyring"); !ok || s.Generation != 2 {
		t.Fatalf("got %+v, want generation 2 after two accepted writes", s)
	}
	if snap, _ := f.s.Export(); bytes.Contains(encodeValue(snap), []byte("sealed")) {
		t.Fatal("secrets are exported")
	}
}

// A replica of these tests supports only protocol 1 by default. Once protocol 2 is in force, such a replica cannot join, and neither
// a replica nor the region can go back.
func TestProtocolNeverRisesAboveTheOldestReplica(t *testing.T) {
	f := newFoundedFixture(t)
	f.refuse(&RaiseProtocol{Protocol: 2}, ErrProtocol)
	newer := replica("a", "west-1")
	newer.MaxProtocol = 2
	f.accept(&UpdateReplica{newer})
	f.accept(&RaiseProtocol{Protocol: 2})
	f.refuse(&AdmitReplica{replica("b", "west-1")}, ErrProtocol)
	f.refuse(&UpdateReplica{replica("a", "west-1")}, ErrProtocol)
	f.refuse(&RaiseProtocol{Protocol: 1}, ErrProtocol)
}

func TestApplyFailsOnUnknownCommand(t *testing.T) {
	f := newFoundedFixture(t)
	before := snapshotOf(t, f.s)
	for name, env := range map[string]Envelope{
		"newer version": {Type: TypeAudit, Version: Protocol + 1, Meta: Meta{ID: "x"}, Body: []byte(`{}`)},
		"unknown type":  {Type: "dance", Version: 1, Meta: Meta{ID: "x"}, Body: []byte(`{}`)},
		"unknown field": {Type: TypeAudit, Version: 1, Meta: Meta{ID: "x"}, Body: []byte(`{"action":"a","target":"b","mood":1}`)},
	} {
		if _, _, err := f.s.Apply(env); !errors.Is(err, ErrHalted) {
			t.Errorf("%s: expected a halt, found %v", name, err)
		}
	}
	if !bytes.Equal(before, snapshotOf(t, f.s)) {
		t.Fatal("a command that halts the replica changed the state")
	}
}

func TestAuditLogIsLimitedAndRecordsActor(t *testing.T) {
	f := newFoundedFixture(t)
	const written = AuditLimit + 5
	for i := range written {
		f.accept(&Audit{Action: "drill", Target: fmt.Sprint(i)})
	}
	log := f.s.Audit(0)
	last := log[len(log)-1]
	if len(log) != AuditLimit {
		t.Fatalf("got %d entries, want %d", len(log), AuditLimit)
	}
	if last.Actor != "op" || last.From != "here" {
		t.Fatalf("got %+v, want the actor and origin that the fixture gives to every command", last)
	}
	// The targets count from 0. The sequence counts from 1, and begins with the founding of the region.
	if last.Target != fmt.Sprint(written-1) || last.Seq != written+1 {
		t.Fatalf("the last entry is %+v, want target %d and sequence number %d", last, written-1, written+1)
	}
}

func TestErrorsKeepTheirMeaningWhenForwarded(t *testing.T) {
	f := newFoundedFixture(t)
	result, _, err := f.do(&RevokeToken{ID: "nope"})
	if !errors.Is(err, ErrTokenUnknown) || !errors.Is(FromCode(result.Code, result.Message), ErrTokenUnknown) {
		t.Fatalf("%v", err)
	}
	if errors.Is(err, ErrTokenUsed) || FromCode("", "") != nil || CodeOf(nil) != "" || CodeOf(errors.New("x")) != "internal" {
		t.Fatal("want different codes not to match, nil to have the empty code, and other errors the code internal")
	}
	if CodeOf(&NotLeaderError{Leader: "b"}) != ErrNotLeader.Code || !errors.Is(&NotLeaderError{}, ErrNotLeader) {
		t.Fatal("NotLeaderError has no code")
	}
}

func TestSetEpochRestartsSequence(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(putSet("west-1", "file", "checkout", "e1"))
	if err := f.s.resetForNewEpoch(OfflineOptions{RaftID: "a.da"}); err != nil {
		t.Fatal(err)
	}
	if _, ok := f.s.Export(); ok {
		t.Fatal("it publishes without its new epoch")
	}
	if len(f.s.Own().Records) == 0 {
		t.Fatal("its own replicas have nothing to serve")
	}
	f.refuse(&SetEpoch{Epoch: 1}, ErrStale)
	old := f.s.Version()
	f.accept(&SetEpoch{Epoch: 2})
	snap, ok := f.s.Export()
	if !ok || snap.Version != (catalog.Version{Epoch: 2}) {
		t.Fatalf("got version %v and published = %v, want epoch 2 with sequence 0 to be published", snap.Version, ok)
	}
	if _, ok := f.s.DeltasSince(old); ok {
		t.Fatal("a stream resumed across epochs")
	}
	if _, delta := f.accept(&AddCluster{Cluster: "west-3"}); delta.Version != (catalog.Version{Epoch: 2, Seq: 1}) {
		t.Fatalf("%v", delta.Version)
	}
}

func TestNewEnvelopeEnforcesLimits(t *testing.T) {
	big := putSet("west-1", "file", "checkout")
	for i := range maxEndpoints + 1 {
		e := set("west-1", "file", "checkout", "e").Endpoints[0]
		e.ID = fmt.Sprint(i)
		big.Upserts[0].Endpoints = append(big.Upserts[0].Endpoints, e)
	}
	twice := putSet("west-1", "file", "checkout", "e1", "e1")
	for name, cmd := range map[string]Command{
		"too many endpoints": big, "endpoint twice": twice,
		"no label":                        &RemoveReplica{Name: "NO"},
		"long detail":                     &Audit{Action: strings.Repeat("x", 600), Target: "t"},
		"no secrets":                      &PutSecrets{},
		"spec that no other region takes": &PutObject{ObjectKey: policy("default"), Spec: []byte(`"` + strings.Repeat("x", catalog.MaxSpec-1) + `"`)},
		"spec too long":                   &PutObject{ObjectKey: policy("default"), Spec: []byte(`"` + strings.Repeat("x", maxSpec) + `"`)},
		"hash too short":                  &CreateToken{ID: "t", Purpose: "p", Hash: []byte("short")},
		"set of another cluster":          &PutSets{Cluster: "west-2", Source: "file", Upserts: []catalog.EndpointSet{set("west-1", "file", "checkout")}},
		"no such version":                 &RaiseProtocol{},
	} {
		if _, err := NewEnvelope(Meta{ID: "x"}, cmd); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
	}
}
