package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/test/leaks"
	"github.com/federator/federator/internal/test/parallel"
)

func TestMain(m *testing.M) {
	parallel.Limit(4)
	leaks.Main(m)
}

var testTime = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// fixture drives a State as Raft would, and counts its command ids.
type fixture struct {
	t interface {
		Helper()
		Fatalf(string, ...any)
	}
	s   *State
	now time.Time
	n   int
}

func newFixture(t *testing.T) *fixture { return &fixture{t: t, s: NewState(), now: testTime} }

// newFoundedFixture returns the authority region us-west in epoch 1. Its only replica, "a" in cluster west-1, supports only protocol
// 1.
func newFoundedFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.accept(foundUSWest())
	return f
}

func foundUSWest() *Found {
	return &Found{TrustDomain: "acme.example", Region: "us-west", Epoch: 1, Authority: true, Founder: "f0", Replica: replica("a", "west-1")}
}

// raftIDOf returns the Raft ID, NAME.DISKID, of a replica of these tests. Replica "a" has the disk "da".
func raftIDOf(name string) string { return name + ".d" + name }

// replica returns the record of a replica that supports only protocol 1.
func replica(name, cluster string) catalog.Replica {
	return catalog.Replica{
		Name: name, Region: "us-west", Cluster: cluster, DiskID: "d" + name, PeerAddress: "127.0.0.1:7443",
		Recipient: "age1" + name, PublicKey: []byte("key-" + name), MinProtocol: 1, MaxProtocol: 1,
	}
}

func (f *fixture) do(cmd Command) (Result, *catalog.Delta, error) {
	f.t.Helper()
	f.n++
	return f.doID(fmt.Sprint("id-", f.n), cmd)
}

func (f *fixture) doID(id string, cmd Command) (Result, *catalog.Delta, error) {
	f.t.Helper()
	env, err := NewEnvelope(Meta{ID: id, Time: f.now, Actor: "op", From: "here"}, cmd)
	if err != nil {
		return Result{}, nil, err
	}
	encoded, err := env.Encode()
	if err != nil {
		return Result{}, nil, err
	}
	if env, err = DecodeEnvelope(encoded); err != nil {
		f.t.Fatalf("decode what was encoded: %v", err)
	}
	result, delta, err := f.s.Apply(env)
	if err != nil {
		f.t.Fatalf("apply %T: %v", cmd, err)
	}
	return result, delta, result.Err()
}

// accept runs a command that must be accepted.
func (f *fixture) accept(cmd Command) (Result, *catalog.Delta) {
	f.t.Helper()
	result, delta, err := f.do(cmd)
	if err != nil {
		f.t.Fatalf("%T: %v", cmd, err)
	}
	return result, delta
}

// refuse runs a command that must be refused with the sentinel's code and change
// nothing.
func (f *fixture) refuse(cmd Command, want *Error) {
	f.t.Helper()
	before := fingerprint(f.t, f.s)
	_, delta, err := f.do(cmd)
	if CodeOf(err) != want.Code {
		f.t.Fatalf("%T: expected %q, found %v", cmd, want.Code, err)
	}
	if delta != nil || !bytes.Equal(before, fingerprint(f.t, f.s)) {
		f.t.Fatalf("%T was refused and still changed the state", cmd)
	}
}

// fingerprint encodes the state without the recorded command IDs.
func fingerprint(t interface {
	Helper()
	Fatalf(string, ...any)
}, s *State) []byte {
	t.Helper()
	c := s.clone()
	c.seen = newFIFO[string, Result](dedupeLimit)
	return snapshotOf(t, c)
}

func snapshotOf(t interface {
	Helper()
	Fatalf(string, ...any)
}, s *State) []byte {
	t.Helper()
	var buf bytes.Buffer
	if err := s.WriteSnapshot(&buf); err != nil {
		t.Fatalf("write snapshot: %v", err)
	}
	return buf.Bytes()
}

func service(name string) catalog.ServiceName {
	return catalog.ServiceName{Namespace: "shop", Name: name}
}

func set(cluster, source, name string, endpoints ...string) catalog.EndpointSet {
	s := catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: cluster, Service: service(name)}, Source: source,
		Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}}, CreatedAt: testTime,
		Check: &catalog.Check{Kind: catalog.CheckTCP},
	}
	for i, id := range endpoints {
		s.Endpoints = append(s.Endpoints, catalog.Endpoint{ID: id, Address: netip.AddrFrom4([4]byte{127, 10, 0, byte(i + 1)}), Weight: 1})
	}
	return s
}

func putSet(cluster, source, name string, endpoints ...string) *PutSets {
	return &PutSets{Cluster: cluster, Source: source, Upserts: []catalog.EndpointSet{set(cluster, source, name, endpoints...)}}
}

func policy(name string) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindPolicy, Name: name}
}

func spec(v string) json.RawMessage { return json.RawMessage(fmt.Sprintf(`{"v":%q}`, v)) }

func sha256Of(s string) []byte {
	h := sha256.Sum256([]byte(s))
	return h[:]
}

func ptr[T any](v T) *T { return &v }
