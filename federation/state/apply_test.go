package state

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
)

func TestApplyRequiresFoundedRegion(t *testing.T) {
	f := newFixture(t)
	f.mustRefuse(&AddCluster{Cluster: "west-1"}, ErrNotFounded)
	if _, ok := f.state.Export(); ok {
		t.Fatal("an unfounded region exports")
	}
}

// The fixture has already created (founded) the region. The same replica may repeat that command, but another may not.
func TestFoundingIsIdempotentForTheFounderOnly(t *testing.T) {
	f := newProtocol1Fixture(t)
	if _, delta := f.mustApply(createUSWest()); delta != nil {
		t.Fatal("repeating it changed something")
	}
	other := createUSWest()
	other.Founder = "someone else"
	f.mustRefuse(other, ErrFounded)
}

// A delta is what other regions receive. Of three commands, only the first changes what the region exports.
func TestApplyProducesOneDeltaPerChange(t *testing.T) {
	f := newProtocol1Fixture(t)
	before := f.state.Version()
	_, delta := f.mustApply(putSet("west-1", "file", "checkout", "e1", "e2"))
	if delta == nil || delta.Version.Seq != before.Seq+1 || len(delta.Upserts) != 1 {
		t.Fatalf("got the delta %+v, want one upsert in the version after %v", delta, before)
	}
	if _, delta := f.mustApply(putSet("west-1", "file", "checkout", "e1", "e2")); delta != nil {
		t.Fatal("an identical write made a delta")
	}
	if _, delta := f.mustApply(&CreateToken{ID: "t", Hash: sha256Of("s"), Purpose: "replica", Expires: testTime.Add(time.Hour)}); delta != nil {
		t.Fatal("a token, which is not exported, made a delta")
	}
	if got := f.state.Version().Seq; got != before.Seq+1 {
		t.Fatalf("seq %d, expected %d", got, before.Seq+1)
	}
}

// Each GrantLease raises the tenure by leaseStep. A retry with the same command ID must return the first result instead.
func TestApplyDeduplicatesCommandIDs(t *testing.T) {
	f := newProtocol1Fixture(t)
	first, _, err := f.doID("same", &GrantLease{Cluster: "west-1", Owner: "a"})
	if err != nil {
		t.Fatal(err)
	}
	again, delta, _ := f.doID("same", &GrantLease{Cluster: "west-1", Owner: "a"})
	if diff := cmp.Diff(first, again); diff != "" || delta != nil {
		t.Fatalf("a retry ran again: %s", diff)
	}
	if got := f.state.Cluster("west-1").HealthTenure; got != leaseStep {
		t.Fatalf("got tenure %d, want %d, the tenure of the first lease", got, leaseStep)
	}
}

func TestDedupeIsBounded(t *testing.T) {
	f := newProtocol1Fixture(t)
	for range dedupeLimit + 10 {
		f.mustApply(&Audit{Action: "x", Target: "y"})
	}
	if len(f.state.seen.items) != dedupeLimit || len(f.state.seen.order) != dedupeLimit {
		t.Fatalf("%d ids are remembered, want dedupeLimit", len(f.state.seen.items))
	}
}

// A replica's name belongs to its public key until the replica is removed. The removal also ends its lease.
func TestReplicaNames(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&AdmitReplica{replica("b", "west-2")})
	if f.state.Cluster("west-2") == nil {
		t.Fatal("the replica's cluster is not known")
	}
	if _, delta := f.mustApply(&AdmitReplica{replica("b", "west-2")}); delta != nil {
		t.Fatal("admitting the same key twice changed something")
	}
	other := replica("b", "west-2")
	other.PublicKey = []byte("another")
	f.mustRefuse(&AdmitReplica{other}, ErrNameTaken)
	foreign := replica("c", "west-2")
	foreign.Region = "eu-central"
	f.mustRefuse(&AdmitReplica{foreign}, ErrInvalid)
	f.mustApply(&GrantLease{Cluster: "west-2", Owner: "b"})
	f.mustApply(&RemoveReplica{Name: "b"})
	// The cluster keeps the tenure of its first lease, leaseStep, so that the next lease gets a higher one.
	if c := f.state.Cluster("west-2"); c.HealthOwner != "" || c.HealthTenure != leaseStep {
		t.Fatalf("the lease of a removed replica stays: %+v", c)
	}
	f.mustApply(&RemoveReplica{Name: "b"}) // a removal can be repeated
	f.mustRefuse(&UpdateReplica{replica("b", "west-2")}, ErrNotFound)
	f.mustApply(&AdmitReplica{other}) // the name is free for another key
}

// Replica a was registered in west-1 with the key "key-a" and the recipient "age1a". An update with another cluster, and without
// key and recipient, changes only the address.
func TestUpdateReplicaKeepsImmutableFields(t *testing.T) {
	f := newProtocol1Fixture(t)
	next := replica("a", "elsewhere")
	next.PeerAddress = "127.0.0.1:9"
	next.PublicKey = nil
	next.Recipient = ""
	f.mustApply(&UpdateReplica{next})
	got := f.state.Replica("a")
	keptOriginal := got.Cluster == "west-1" && string(got.PublicKey) == "key-a" && got.Recipient == "age1a" && got.JoinedAt.Equal(testTime)
	if !keptOriginal || got.PeerAddress != "127.0.0.1:9" {
		t.Fatalf("got %+v, want the new peer address, with the original cluster, key, recipient and join time", got)
	}
}

// The source "file" writes checkout first. The source "api" can neither replace nor delete it until the file has deleted it.
func TestPutSetsEnforcesSourceOwnership(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(putSet("west-1", "file", "checkout", "e1"))
	f.mustRefuse(putSet("west-1", "api", "checkout", "e9"), ErrSourceTaken)
	f.mustRefuse(&PutSets{Cluster: "west-1", Source: "api", Deletes: []catalog.ServiceName{service("checkout")}}, ErrSourceTaken)
	f.mustRefuse(putSet("nowhere", "file", "checkout", "e1"), ErrNotFound)
	// One refused set refuses the whole command.
	both := putSet("west-1", "api", "cart", "e1")
	both.Upserts = append(both.Upserts, set("west-1", "api", "checkout", "e1"))
	f.mustRefuse(both, ErrSourceTaken)
	_, delta := f.mustApply(&PutSets{
		Cluster: "west-1",
		Source:  "file",
		Deletes: []catalog.ServiceName{service("checkout"), service("never-there")},
	})
	if len(delta.Deletes) != 1 {
		t.Fatalf("got %+v, want only the existing service to be deleted", delta)
	}
	f.mustApply(putSet("west-1", "api", "checkout", "e9"))
}

// The replica that holds a cluster's lease publishes its services. Each grant of the lease raises its tenure by 256, so the two grants
// here have the tenures 256 and 512. A write with the first tenure comes from a former holder, and is refused.
func TestLeaseFencesOldTenure(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&GrantLease{Cluster: "west-1", Owner: "a"})
	f.mustApply(&GrantLease{Cluster: "west-1", Owner: "a"})
	stale := putSet("west-1", "file", "checkout", "e1")
	stale.Tenure = 256
	f.mustRefuse(stale, ErrStale)
	stale.Tenure = 512
	f.mustApply(stale)
	f.mustRefuse(&SetClusterStatus{Cluster: "west-1", SourceError: "gone", Tenure: 256}, ErrStale)
	f.mustRefuse(&GrantLease{Cluster: "west-1", Owner: "unregistered"}, ErrNotFound)
	// A grant with Expect succeeds only if that is still the current tenure.
	f.mustRefuse(&GrantLease{Cluster: "west-1", Owner: "a", Expect: ptr(uint64(256))}, ErrConflict)
}

// FoldHealth stores health changes in Raft, in the order of their (tenure, sequence). The first lease has tenure 256, and the next
// one 512. The tenures between belong to replicas that took over without a Raft leader.
func TestFoldedHealth(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(putSet("west-1", "file", "checkout", "e1", "e2"))
	f.mustApply(&GrantLease{Cluster: "west-1", Owner: "a"})
	key := catalog.SetKey{Cluster: "west-1", Service: service("checkout")}
	fold := func(tenure, seq uint64, endpoint string) *FoldHealth {
		v := catalog.HealthVersion{Epoch: 1, Tenure: tenure, Seq: seq}
		return &FoldHealth{Cluster: "west-1", Owner: "a", UpTo: v, Changes: []catalog.HealthChange{
			{Service: service("checkout"), Endpoint: endpoint, Health: catalog.Unhealthy, Version: v}}}
	}
	_, delta := f.mustApply(fold(256, 1, "e1"))
	if len(delta.Upserts) != 2 || f.state.Health(key).Health["e1"] != catalog.Unhealthy {
		t.Fatalf("got %+v, want the cluster and a health table in which e1 is unhealthy", delta)
	}
	f.mustApply(fold(256, 2, "unknown-endpoint"))
	if len(f.state.Health(key).Health) != 1 {
		t.Fatal("an unknown endpoint has health")
	}
	f.mustRefuse(fold(256, 1, "e2"), ErrStale)   // already committed up to sequence 2
	f.mustRefuse(fold(255, 9, "e2"), ErrStale)   // an earlier lease
	f.mustRefuse(fold(600, 1, "e2"), ErrInvalid) // a lease that was never granted
	f.mustApply(fold(258, 1, "e2"))              // a takeover of this lease
	if c := f.state.Cluster("west-1"); c.HealthTenure != 258 || c.Confirmed.Seq != 1 {
		t.Fatalf("got %+v, want tenure 258 to be confirmed up to sequence 1", c)
	}
	f.mustRefuse(fold(257, 5, "e2"), ErrStale) // the lower-ranked takeover
	// The region is in epoch 1, so changes of epoch 2 are refused.
	other := fold(258, 2, "e1")
	other.UpTo.Epoch, other.Changes[0].Version.Epoch = 2, 2
	f.mustRefuse(other, ErrStale)
	// The next lease is above every takeover.
	f.mustApply(&GrantLease{Cluster: "west-1", Owner: "a"})
	if got := f.state.Cluster("west-1").HealthTenure; got != 512 {
		t.Fatalf("got tenure %d, want 512", got)
	}
	// Health is forgotten for an endpoint that changes its address (e1) or is removed (e2).
	moved := putSet("west-1", "file", "checkout", "e2", "e1")
	moved.Upserts[0].Endpoints = moved.Upserts[0].Endpoints[1:] // e1 alone, at e2's address
	f.mustApply(moved)
	if f.state.Health(key) != nil {
		t.Fatalf("got the health %+v, want none", f.state.Health(key))
	}
}

// StaleSince is the time of a source's first error, until the source recovers. A cluster can be removed, with its sets, only if
// it has no replica.
func TestClusterStatusAndRemoval(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&SetClusterStatus{Cluster: "west-1", SourceError: "API server unreachable"})
	f.now = f.now.Add(time.Minute)
	f.mustApply(&SetClusterStatus{Cluster: "west-1", SourceError: "still unreachable"})
	if c := f.state.Cluster("west-1"); !c.StaleSince.Equal(testTime) {
		t.Fatalf("stale since %v, expected the first loss", c.StaleSince)
	}
	f.mustApply(&SetClusterStatus{Cluster: "west-1"})
	if c := f.state.Cluster("west-1"); !c.StaleSince.IsZero() || c.SourceError != "" {
		t.Fatalf("got %+v, want the source error to be cleared", c)
	}
	f.mustRefuse(&RemoveCluster{Cluster: "west-1"}, ErrConflict)
	f.mustApply(&AddCluster{Cluster: "west-9"})
	f.mustApply(putSet("west-9", "api", "checkout", "e1"))
	_, delta := f.mustApply(&RemoveCluster{Cluster: "west-9"})
	if len(delta.Deletes) != 2 {
		t.Fatalf("got %+v, want the cluster and its set to be deleted", delta)
	}
}

// Each write names the generation that it replaces, 0 for a new secret. One wrong generation refuses the whole command.
func TestPutSecretsCompareAndSet(t *testing.T) {
	f := newProtocol1Fixture(t)
	replaceGeneration := func(expect uint64) *PutSecrets {
		return &PutSecrets{Secrets: []SecretWrite{{Name: "keyring", Blob: []byte("sealed"), Recipients: []string{"age1a"}, Expect: expect}}}
	}
	f.mustApply(replaceGeneration(0))
	f.mustRefuse(replaceGeneration(0), ErrConflict)
	secondIsWrong := replaceGeneration(1)
	secondIsWrong.Secrets = append(secondIsWrong.Secrets, SecretWrite{Name: "ca", Blob: []byte("x"), Recipients: []string{"y"}, Expect: 7})
	f.mustRefuse(secondIsWrong, ErrConflict)
	f.mustApply(replaceGeneration(1))
	if s, ok := f.state.Secret("keyring"); !ok || s.Generation != 2 {
		t.Fatalf("got %+v, want generation 2 after two accepted writes", s)
	}

	// The snapshot for other regions must not contain the secret.
	snap, ok := f.state.Export()
	if !ok {
		t.Fatal("the state exports nothing")
	}
	for _, secret := range []string{"sealed", base64.StdEncoding.EncodeToString([]byte("sealed"))} { // JSON has bytes in base64
		if bytes.Contains(encodeValue(snap), []byte(secret)) {
			t.Errorf("the secret is exported as %q", secret)
		}
	}
}

// A replica of these tests supports only protocol 1 by default. Once protocol 2 is in force, such a replica cannot join, and neither
// a replica nor the region can go back.
func TestProtocolNeverRisesAboveTheOldestReplica(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustRefuse(&RaiseProtocol{Protocol: 2}, ErrProtocol)
	newer := replica("a", "west-1")
	newer.MaxProtocol = 2
	f.mustApply(&UpdateReplica{newer})
	f.mustApply(&RaiseProtocol{Protocol: 2})
	f.mustRefuse(&AdmitReplica{replica("b", "west-1")}, ErrProtocol)
	f.mustRefuse(&UpdateReplica{replica("a", "west-1")}, ErrProtocol)
	f.mustRefuse(&RaiseProtocol{Protocol: 1}, ErrProtocol)
}

// A replica that skipped a command would diverge from the replicas that understand it. So it halts, and leaves its state unchanged.
func TestApplyFailsOnUnknownCommand(t *testing.T) {
	f := newProtocol1Fixture(t)
	before := snapshotOf(t, f.state)
	for name, env := range map[string]Envelope{
		"newer version": {Type: TypeAudit, Version: Protocol + 1, Meta: Meta{ID: "x"}, Body: []byte(`{}`)},
		"unknown type":  {Type: "dance", Version: 1, Meta: Meta{ID: "x"}, Body: []byte(`{}`)},
		"unknown field": {Type: TypeAudit, Version: 1, Meta: Meta{ID: "x"}, Body: []byte(`{"action":"a","target":"b","mood":1}`)},
	} {
		if _, _, err := f.state.Apply(env); !errors.Is(err, ErrHalted) {
			t.Errorf("%s: expected a halt, found %v", name, err)
		}
	}
	if !bytes.Equal(before, snapshotOf(t, f.state)) {
		t.Fatal("a command that halts the replica changed the state")
	}
}

func TestAuditLogIsLimitedAndRecordsActor(t *testing.T) {
	f := newProtocol1Fixture(t)
	const written = AuditLimit + 5
	for i := range written {
		f.mustApply(&Audit{Action: "drill", Target: fmt.Sprint(i)})
	}
	log := f.state.Audit(0) // all entries, oldest first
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

// An error travels between replicas as a code and a message. It must still match its sentinel, and no other.
func TestErrorsKeepTheirMeaningWhenForwarded(t *testing.T) {
	f := newProtocol1Fixture(t)
	result, _, err := f.do(&RevokeToken{ID: "nope"})
	if !errors.Is(err, ErrTokenUnknown) || !errors.Is(FromCode(result.Code, result.Message), ErrTokenUnknown) {
		t.Fatalf("got %v, want ErrTokenUnknown before and after forwarding", err)
	}
	if errors.Is(err, ErrTokenUsed) {
		t.Error("the error also matches a sentinel with another code")
	}
	if FromCode("", "") != nil || CodeOf(nil) != "" {
		t.Error("want the empty code to stand for no error")
	}
	if got := CodeOf(errors.New("x")); got != "internal" {
		t.Errorf("the code of an ordinary error: got %q, want internal", got)
	}
	if CodeOf(&NotLeaderError{Leader: "b"}) != ErrNotLeader.Code || !errors.Is(&NotLeaderError{}, ErrNotLeader) {
		t.Fatal("NotLeaderError has no code")
	}
}

// A restored region serves its records locally, but publishes them only once it has a higher epoch. The sequence then starts at
// 0, and readers of the old epoch cannot resume.
func TestSetEpochRestartsSequence(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(putSet("west-1", "file", "checkout", "e1"))
	if err := f.state.resetForNewEpoch(OfflineOptions{RaftID: "a.da"}); err != nil {
		t.Fatal(err)
	}
	if _, ok := f.state.Export(); ok {
		t.Fatal("the region publishes without its new epoch")
	}
	if len(f.state.Own().Records) == 0 {
		t.Fatal("its own replicas have nothing to serve")
	}
	f.mustRefuse(&SetEpoch{Epoch: 1}, ErrStale)
	old := f.state.Version()
	f.mustApply(&SetEpoch{Epoch: 2})
	snap, ok := f.state.Export()
	if !ok || snap.Version != (catalog.Version{Epoch: 2}) {
		t.Fatalf("got version %v and published = %v, want epoch 2 with sequence 0 to be published", snap.Version, ok)
	}
	if _, ok := f.state.DeltasSince(old); ok {
		t.Fatal("a stream resumed across epochs")
	}
	if _, delta := f.mustApply(&AddCluster{Cluster: "west-3"}); delta.Version != (catalog.Version{Epoch: 2, Seq: 1}) {
		t.Fatalf("got version %v, want epoch 2 and sequence 1", delta.Version)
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
	// catalog.MaxSpec limits new objects, and the larger maxSpec those in the log. The two quotes put each spec over its limit.
	for name, cmd := range map[string]Command{
		"too many endpoints": big,
		"endpoint twice":     twice,
		"upper-case name":    &RemoveReplica{Name: "NO"},
		"action too long":    &Audit{Action: strings.Repeat("x", 600), Target: "t"},
		"no secrets":         &PutSecrets{},
		"spec over MaxSpec": &PutObject{
			ObjectKey: policy("default"),
			Spec:      []byte(`"` + strings.Repeat("x", catalog.MaxSpec-1) + `"`),
		},
		"spec too long":  &PutObject{ObjectKey: policy("default"), Spec: []byte(`"` + strings.Repeat("x", maxSpec) + `"`)},
		"hash too short": &CreateToken{ID: "t", Purpose: "p", Hash: []byte("short")},
		"set of another cluster": &PutSets{
			Cluster: "west-2",
			Source:  "file",
			Upserts: []catalog.EndpointSet{set("west-1", "file", "checkout")},
		},
		"protocol 0": &RaiseProtocol{},
	} {
		if _, err := NewEnvelope(Meta{ID: "x"}, cmd); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
	}
}
