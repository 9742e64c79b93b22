package state

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// mirror is a reference implementation of a stream's reader, which applies snapshots and deltas.
type mirror struct {
	version catalog.Version
	records map[catalog.RecordKey]string
}

func mirrorOf(snap catalog.Snapshot) *mirror {
	m := &mirror{version: snap.Version, records: map[catalog.RecordKey]string{}}
	for _, r := range snap.Records {
		m.records[r.Key()] = string(encodeValue(r))
	}
	return m
}

func (m *mirror) apply(t *rapid.T, d catalog.Delta) {
	if d.Version != (catalog.Version{Epoch: m.version.Epoch, Seq: m.version.Seq + 1}) {
		t.Fatalf("delta %v does not follow %v", d.Version, m.version)
	}
	m.version = d.Version
	for _, r := range d.Upserts {
		m.records[r.Key()] = string(encodeValue(r))
	}
	for _, k := range d.Deletes {
		delete(m.records, k)
	}
}

// drawCommand generates a random command. It uses few names, so that commands often affect the same records.
func drawCommand(t *rapid.T, now time.Time) Command {
	name := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "name")
	cluster := rapid.SampledFrom([]string{"west-1", "west-2"}).Draw(t, "cluster")
	source := rapid.SampledFrom([]string{"file", "api"}).Draw(t, "source")
	n := rapid.IntRange(0, 3).Draw(t, "n") // selects the variant of each command
	region := rapid.SampledFrom(allRegions).Draw(t, "region")
	b := replica(name, cluster)
	if n > 0 {
		b.MaxProtocol = Protocol
	}
	drill := drillOf(name, []string{"us-west", "eu-central"}[n/3], []string{"x", "y"}[:n%2]...)
	if n == 1 {
		drill.Schedule = "nightly"
	}
	end := &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: name, At: now}
	v := catalog.HealthVersion{Epoch: uint64(1 + n/3), Tenure: uint64(256*rapid.IntRange(0, 3).Draw(t, "term") + n), Seq: uint64(n)}
	deleted := tombstone(object(name, region, uint64(1+n), now), region)
	endpointIDs := []string{"e1", "e2", "e3"}[:n]
	all := []Command{
		createUSWest(), &AdmitReplica{b}, &UpdateReplica{b}, &RemoveReplica{Name: name}, &AddCluster{Cluster: cluster}, &RemoveCluster{Cluster: cluster},
		putSet(cluster, source, name, endpointIDs...), putSet(cluster, source, name, endpointIDs...),
		&PutSets{Cluster: cluster, Source: source, Deletes: []catalog.ServiceName{service(name)}},
		&GrantLease{Cluster: cluster, Owner: name}, &SetClusterStatus{Cluster: cluster, SourceError: name[:n%2]},
		&AnnouncePrefixes{Cluster: cluster, Prefixes: make([]catalog.ClientPrefix, 0)},
		&FoldHealth{
			Cluster: cluster,
			Owner:   name,
			UpTo:    v,
			Changes: []catalog.HealthChange{{Service: service(name), Endpoint: "e1", Health: catalog.Health(n), Version: v}},
		},
		&PutObject{ObjectKey: policy(name), Spec: spec(name + "<&>")}, &PutObject{ObjectKey: policy(name), Deleted: true},
		&MergeObjects{
			Objects: []catalog.Object{object(name, region, uint64(n), now.Add(time.Duration(n)*2*time.Minute)), deleted},
			Regions: allRegions[:n],
		},
		&DropObjects{Objects: []HeldObject{{policy(name), deleted.Version}}},
		&MergeObjects{Regions: []string{"us-west"}, Replace: n == 3},
		&CreateToken{ID: name, Hash: sha256Of(name), Purpose: "join", Expires: now.Add(time.Minute)}, &RevokeToken{ID: name},
		&RedeemToken{
			ID:         name,
			SecretHash: sha256Of(name),
			CSRKey:     sha256Of(cluster),
			Purpose:    "join",
			Admit:      &AdmitReplica{b},
			Register:   []*RegisterRegion{nil, register(region, name)}[n%2],
		},
		&PutSecrets{Secrets: []SecretWrite{{Name: name, Blob: []byte{1}, Recipients: []string{"r"}, Expect: uint64(n)}}},
		&PutTrust{List: []byte(name)}, register(region, name, cluster), &ClaimCluster{Region: region, Cluster: cluster},
		&RemoveRegion{Region: region}, &NextEpoch{Region: region, Founder: name, Attempt: cluster}, &SetIntermediate{Region: region, Intermediate: []byte(name)},
		&SetEpoch{Epoch: uint64(n)}, &RaiseProtocol{Protocol: 1}, &Audit{Action: "x", Target: name},
		&StartDrill{Drill: drill}, &StartDrill{Drill: drill, Failed: name[:n/3]}, grant(drill), &CastBallot{Drill: name, Scope: drill.Scope, Reason: name},
		&AdvanceDrill{ID: name, State: catalog.DrillRunning, Begun: now}, &AdvanceDrill{
			ID:      name,
			State:   catalog.DrillEnded,
			Outcome: catalog.OutcomeSucceeded,
			Ended:   now,
		},
		&MarkBallot{
			Drill:   name,
			Elapsed: catalog.Duration(n),
			Ack:     &catalog.PhaseAck{Phase: catalog.PhaseHold, At: now},
		}, &MarkBallot{Drill: name, End: end, Release: n == 0},
		&MarkBallot{Drill: name, Extend: catalog.Duration(n) * catalog.Duration(time.Second)}, samples(n),
		&PutObject{ObjectKey: drillKey(name), Deleted: true}, &MergeObjects{Regions: []string{"us-west"}},
	}
	return rapid.SampledFrom(all).Draw(t, "command")
}

// After random commands, three readers must have the same state. The first replays the whole log, the second restores a snapshot
// and replays the rest, and the third follows the deltas.
func TestReplayRestoreAndStreamAgree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		replayed := NewState()
		var fromSnapshot *State // nil until the snapshot is taken
		var follower *mirror
		now := testTime
		run := func(s *State, env Envelope) *catalog.Delta {
			_, delta, err := s.Apply(env)
			if err != nil {
				t.Fatalf("%s: %v", env.Type, err)
			}
			return delta
		}
		steps := rapid.IntRange(1, 60).Draw(t, "steps")
		snapshotStep := rapid.IntRange(1, steps).Draw(t, "cut")
		for i := range steps {
			now = now.Add(time.Duration(rapid.IntRange(-10, 120).Draw(t, "seconds")) * time.Second)
			cmd := drawCommand(t, now)
			if i == 0 {
				f := createUSWest()
				f.Replica.MaxProtocol = rapid.IntRange(MinProtocol, Protocol).Draw(t, "protocol")
				cmd = f
			}
			if i == snapshotStep {
				restored, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, replayed)))
				if err != nil {
					t.Fatal(err)
				}
				fromSnapshot, follower = restored, mirrorOf(replayed.Own())
			}
			env, err := NewEnvelope(Meta{ID: fmt.Sprint(rapid.IntRange(0, 200).Draw(t, "id")), Time: now}, cmd)
			if err != nil {
				continue
			}
			delta := run(replayed, env)
			checkTombstoneIndex(t, replayed)
			if fromSnapshot == nil {
				continue
			}
			if again := run(fromSnapshot, env); (again == nil) != (delta == nil) {
				t.Fatalf("%s: a restored replica made another delta", env.Type)
			}
			follow(t, replayed, follower, delta)
		}
		if fromSnapshot != nil && !bytes.Equal(snapshotOf(t, replayed), snapshotOf(t, fromSnapshot)) {
			t.Fatal("restore and replay differ")
		}
	})
}

// follow feeds the reader and compares it with what the region exports.
func follow(t *rapid.T, s *State, m *mirror, delta *catalog.Delta) {
	switch {
	case delta != nil:
		m.apply(t, *delta)
	case s.Version().Epoch != m.version.Epoch:
		*m = *mirrorOf(s.Own())
	}
	if want := mirrorOf(s.Own()); want.version != m.version || !maps.Equal(want.records, m.records) {
		t.Fatalf("the reader at %v differs from the region at %v", m.version, want.version)
	}
}

// The state keeps its last ringDeltas changes, so that a reader can resume without a snapshot. The test makes one change more than
// that. A reader that still needs the first change cannot resume, and one that needs only the later ones can.
func TestDeltasSince(t *testing.T) {
	f := newProtocol1Fixture(t)
	start := f.state.Version()
	for i := range ringDeltas + 1 {
		f.mustApply(putSet("west-1", "file", "checkout", fmt.Sprint("e", i)))
	}
	if _, ok := f.state.DeltasSince(start); ok {
		t.Fatal("a reader resumed although its next delta is no longer retained")
	}
	next := catalog.Version{Epoch: start.Epoch, Seq: start.Seq + 1}
	deltas, ok := f.state.DeltasSince(next)
	if !ok || len(deltas) != ringDeltas || deltas[0].Version.Seq != next.Seq+1 {
		t.Fatalf("got %d deltas, ok = %v; want all ringDeltas that follow the first", len(deltas), ok)
	}
	if d, ok := f.state.DeltasSince(f.state.Version()); !ok || len(d) != 0 {
		t.Fatal("want a reader at the current version to resume without deltas")
	}
	if _, ok := f.state.DeltasSince(catalog.Version{Epoch: start.Epoch, Seq: 1 << 40}); ok {
		t.Fatal("a version from the future resumed")
	}
}

func TestCloneIsIndependent(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&PutObject{ObjectKey: policy("default"), Spec: spec("1")})
	copied := f.state.clone()
	before := snapshotOf(t, copied)
	f.mustApply(putSet("west-1", "file", "checkout", "e1"))
	f.mustApply(&PutObject{ObjectKey: policy("default"), Spec: spec("2")})
	f.mustApply(&CreateToken{ID: "t", Hash: sha256Of("s"), Purpose: "p", Expires: testTime.Add(time.Hour)})
	f.mustApply(&RemoveReplica{Name: "a"})
	if !bytes.Equal(before, snapshotOf(t, copied)) {
		t.Fatal("the copy changed")
	}
}

func fullState(t *testing.T) *State {
	f := newTokenFixture(t)
	b := replica("b", "west-2")
	f.mustApply(redeem("kb", &b))
	f.mustApply(putSet("west-1", "file", "checkout", "e1", "e2"))
	f.mustApply(&PutObject{ObjectKey: policy("default"), Spec: spec("1")})
	f.mustApply(&PutObject{ObjectKey: policy("default"), Deleted: true})
	f.mergeObjects([]string{"us-west"})
	f.mustApply(&PutSecrets{Secrets: []SecretWrite{{Name: "ca", Blob: []byte{1}, Recipients: []string{"r"}}}})
	f.mustApply(register("eu", "f"))
	f.mustApply(&RemoveRegion{Region: "eu"})
	return f.state
}

// A snapshot is cut off at every seventh byte, and has a bit flipped in every third. Each must be refused. A newer format
// version must be reported as such, and not as corruption.
func TestDamagedSnapshotsAreRefused(t *testing.T) {
	good := snapshotOf(t, fullState(t))
	if s, err := ReadSnapshot(bytes.NewReader(good)); err != nil || !bytes.Equal(good, snapshotOf(t, s)) {
		t.Fatalf("a good snapshot: %v", err)
	}
	for cut := 0; cut < len(good); cut += 7 {
		if _, err := ReadSnapshot(bytes.NewReader(good[:cut])); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("cut at %d: got %v, want ErrCorrupt", cut, err)
		}
	}
	for at := 0; at < len(good); at += 3 {
		bad := bytes.Clone(good)
		bad[at] ^= 0x40
		if _, err := ReadSnapshot(bytes.NewReader(bad)); err == nil {
			t.Fatalf("a flipped bit at %d went unseen", at)
		}
	}
	var newer bytes.Buffer
	f := &frameWriter{w: bufio.NewWriter(&newer)}
	f.w.WriteString(magicSnapshot)
	f.put(frameFormat, formatVersion+1)
	if err := f.close(); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadSnapshot(&newer); !errors.Is(err, ErrFormat) {
		t.Fatalf("a newer format: got %v, want ErrFormat", err)
	}
}

// unframed returns the JSON values of a stream, a line each; framed is the
// inverse and computes the checksums, which a fuzzer cannot guess.
func unframed(stream []byte, magic string) []byte {
	var lines [][]byte
	for rest := stream[len(magic):]; len(rest) > 8; {
		size := binary.BigEndian.Uint32(rest)
		lines = append(lines, rest[8:8+size])
		rest = rest[8+size:]
	}
	return bytes.Join(lines, []byte("\n"))
}

func framed(lines []byte, magic string) []byte {
	out := []byte(magic)
	for line := range bytes.SplitSeq(lines, []byte("\n")) {
		out = binary.BigEndian.AppendUint32(out, uint32(len(line)))
		out = binary.BigEndian.AppendUint32(out, checksum(line))
		out = append(out, line...)
	}
	return out
}

// Any snapshot that is accepted must survive a round trip. Unless raw is set, the input is JSON lines that get valid checksums.
func FuzzReadSnapshot(f *testing.F) {
	fx := &fixture{t: f, state: NewState(), now: testTime}
	fx.mustApply(createUSWest())
	fx.mustApply(putSet("west-1", "file", "checkout", "e1"))
	good := snapshotOf(f, fx.state)
	if !bytes.Equal(framed(unframed(good, magicSnapshot), magicSnapshot), good) {
		f.Fatal("framed does not reverse unframed")
	}
	f.Add(true, good)
	f.Add(false, unframed(good, magicSnapshot))
	f.Fuzz(func(t *testing.T, raw bool, b []byte) {
		if !raw {
			b = framed(b, magicSnapshot)
		}
		s, err := ReadSnapshot(bytes.NewReader(b))
		if err != nil {
			return
		}
		again, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, s)))
		if err != nil || !bytes.Equal(snapshotOf(t, s), snapshotOf(t, again)) {
			t.Fatalf("what was read cannot be written and read again: %v", err)
		}
	})
}

// Any backup that is accepted must be restorable. Unless raw is set, the input is JSON lines that get valid checksums.
func FuzzReadBackup(f *testing.F) {
	fx := &fixture{t: f, state: NewState(), now: testTime}
	fx.mustApply(createUSWest())
	var buf bytes.Buffer
	if _, err := writeBackup(&buf, fx.state, testTime); err != nil {
		f.Fatal(err)
	}
	f.Add(true, buf.Bytes())
	f.Add(false, unframed(buf.Bytes(), magicBackup))
	f.Fuzz(func(t *testing.T, raw bool, b []byte) {
		if !raw {
			b = framed(b, magicBackup)
		}
		_, s, err := ReadBackup(bytes.NewReader(b))
		if err != nil {
			return
		}
		opts := OfflineOptions{RaftID: "n.dn", Replica: &catalog.Replica{Name: "n", DiskID: "dn", Region: s.about.Region, Cluster: "c"}}
		if err := s.resetForNewEpoch(opts); err != nil || s.Publishes() {
			t.Fatalf("a backup that was accepted cannot start over: %v", err)
		}
	})
}

// No command that can be decoded may panic, or leave a state whose snapshot cannot be read.
func FuzzDecodeEnvelope(f *testing.F) {
	for _, cmd := range []Command{createUSWest(), putSet("west-1", "file", "checkout", "e1"), &RevokeToken{ID: "t"}} {
		env, err := NewEnvelope(Meta{ID: "x", Time: testTime}, cmd)
		if err != nil {
			f.Fatal(err)
		}
		b, err := env.Encode()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b[4:])
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		// The fuzzer cannot guess a checksum: give it the right one.
		framed := append(binary.BigEndian.AppendUint32(nil, checksum(payload)), payload...)
		env, err := DecodeEnvelope(framed)
		if err != nil {
			return
		}
		s := NewState()
		fx := &fixture{t: t, state: s, now: testTime}
		fx.mustApply(createUSWest())
		_, _, _ = s.Apply(env)
		if _, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, s))); err != nil {
			t.Fatalf("command %s left a state that cannot be restored: %v", env.Type, err)
		}
	})
}
