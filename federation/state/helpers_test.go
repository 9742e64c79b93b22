package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/parallel"
)

func TestMain(m *testing.M) {
	parallel.Limit(4)
	leaks.Main(m)
}

var testTime = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// fataler is a *testing.T, a *testing.B or a *rapid.T.
type fataler interface {
	Helper()
	Fatalf(string, ...any)
}

// fixture applies commands to a State as Raft would.
type fixture struct {
	t        fataler
	state    *State
	now      time.Time // the time of the next command
	commands int       // how many were run; it makes their IDs unique
}

func newFixture(t *testing.T) *fixture { return &fixture{t: t, state: NewState(), now: testTime} }

// newProtocol1Fixture returns the authority region us-west in epoch 1. Its only replica, "a" in cluster west-1, supports only
// protocol 1.
func newProtocol1Fixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.mustApply(createUSWest())
	return f
}

// newUpgradedFixture is like newProtocol1Fixture, but the replica supports the newest protocol.
func newUpgradedFixture(t *testing.T) *fixture {
	f := newFixture(t)
	create := createUSWest()
	create.Replica.MaxProtocol = Protocol
	f.mustApply(create)
	return f
}

// createUSWest returns the first command of the region us-west.
func createUSWest() *Found {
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

// do applies a command under a new ID. The error is its refusal, by validation or by the state.
func (f *fixture) do(cmd Command) (Result, *catalog.Delta, error) {
	f.t.Helper()
	f.commands++
	return f.doID(fmt.Sprint("id-", f.commands), cmd)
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
	result, delta, err := f.state.Apply(env)
	if err != nil {
		f.t.Fatalf("apply %T: %v", cmd, err)
	}
	return result, delta, result.Err()
}

// mustApply runs a command that must be accepted.
func (f *fixture) mustApply(cmd Command) (Result, *catalog.Delta) {
	f.t.Helper()
	result, delta, err := f.do(cmd)
	if err != nil {
		f.t.Fatalf("%T: %v", cmd, err)
	}
	return result, delta
}

// mustRefuse runs a command that must be refused with the sentinel's code and change
// nothing.
func (f *fixture) mustRefuse(cmd Command, want *Error) {
	f.t.Helper()
	before := fingerprint(f.t, f.state)
	_, delta, err := f.do(cmd)
	if CodeOf(err) != want.Code {
		f.t.Fatalf("%T: expected %q, found %v", cmd, want.Code, err)
	}
	if delta != nil || !bytes.Equal(before, fingerprint(f.t, f.state)) {
		f.t.Fatalf("%T was refused and still changed the state", cmd)
	}
}

// fingerprint encodes the state without the recorded command IDs.
func fingerprint(t fataler, s *State) []byte {
	t.Helper()
	c := s.clone()
	c.seen = newFIFO[string, Result](dedupeLimit)
	return snapshotOf(t, c)
}

func snapshotOf(t fataler, s *State) []byte {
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

// set returns the set of service shop/NAME with a TCP check. The endpoints have the given IDs, and the addresses 127.10.0.1, .2
// and so on.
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
