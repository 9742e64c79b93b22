package state

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// nextProtocol is the protocol of a build that is newer than this one.
const nextProtocol = Protocol + 1

func newerReplica(name string) catalog.Replica {
	r := replica(name, "west-1")
	r.MaxProtocol = nextProtocol
	return r
}

// newerCommand is a command that needs the next protocol.
func newerCommand(id string) Envelope {
	return Envelope{Type: TypeAudit, Version: nextProtocol, Meta: Meta{ID: id, Time: testTime}, Body: []byte(`{"action":"a","target":"b"}`)}
}

// The test acts as the next release. Upgrading the replica does not raise the region's protocol; the first accepted command that
// needs the new version does. From then on, older replicas are refused.
func TestProtocolRisesWithAcceptedCommand(t *testing.T) {
	f := newProtocol1Fixture(t)
	before := f.state.About().Protocol

	// The only replica is still old.
	result, _, err := f.state.applyAs(newerCommand("1"), nextProtocol)
	if err != nil || !errors.Is(result.Err(), ErrProtocol) || f.state.About().Protocol != before {
		t.Fatalf("expected it to be refused while an old replica is registered, and protocol %d: found %v, %v, protocol %d",
			before, result.Err(), err, f.state.About().Protocol)
	}

	// It is upgraded, and then the command is accepted.
	f.mustApply(&UpdateReplica{newerReplica("a")})
	if got := f.state.About().Protocol; got != before {
		t.Fatalf("a replica that understands more raised the protocol to %d", got)
	}
	if result, _, err = f.state.applyAs(newerCommand("2"), nextProtocol); err != nil || result.Err() != nil {
		t.Fatal(err, result.Err())
	}
	if got := f.state.About().Protocol; got != nextProtocol {
		t.Fatalf("expected protocol %d in force, found %d", nextProtocol, got)
	}
	old := replica("b", "west-1")
	old.MaxProtocol = Protocol
	f.mustRefuse(&AdmitReplica{old}, ErrProtocol)  // an old replica could not replay the log
	old.Name, old.DiskID = "a", "da"               // those of the registered replica
	f.mustRefuse(&UpdateReplica{old}, ErrProtocol) // a replica cannot register a downgrade either
	f.mustApply(putSet("west-1", "file", "checkout", "e1"))
	if got := f.state.About().Protocol; got != nextProtocol {
		t.Fatalf("an older command lowered the protocol to %d", got)
	}
}

// newerSnapshot returns a snapshot of a newer release, with a frame that this release does not know.
func newerSnapshot(t *testing.T) []byte {
	s := newProtocol1Fixture(t).state.clone()
	s.about.Protocol = nextProtocol
	var buf bytes.Buffer
	f := newFrameWriter(&buf, magicSnapshot)
	f.put("head", head{About: s.about, Seq: s.seq, Applied: s.applied})
	f.put("novelty", 1)
	if err := f.close(); err != nil {
		t.Fatal(err)
	}
	return buf.Bytes()
}

func TestNewerSnapshotIsNotReportedAsCorrupt(t *testing.T) {
	if _, err := ReadSnapshot(bytes.NewReader(newerSnapshot(t))); !errors.Is(err, ErrProtocol) {
		t.Fatalf("expected ErrProtocol, found %v", err)
	}
}

// A leader of a newer release sends a snapshot. The receiver must halt once, keep its state, and refuse further attempts.
func TestNewerSnapshotHaltsReceiver(t *testing.T) {
	m := newMachine(Protocol)
	halted := make(chan error, 1)
	m.onHalt = func(err error) { halted <- err }
	before := snapshotOf(t, m.copy())
	if err := m.Restore(io.NopCloser(bytes.NewReader(newerSnapshot(t)))); !errors.Is(err, ErrHalted) {
		t.Fatalf("expected it to halt, found %v", err)
	}
	if err := <-halted; !errors.Is(err, ErrHalted) || !errors.Is(m.haltedErr(), ErrHalted) {
		t.Fatalf("expected ErrHalted from onHalt and haltedErr, found %v, %v", err, m.haltedErr())
	}
	if !bytes.Equal(before, snapshotOf(t, m.copy())) {
		t.Fatal("the state changed")
	}
	// Only the first attempt halts the machine. Later ones return the plain cause.
	if err := m.Restore(io.NopCloser(bytes.NewReader(newerSnapshot(t)))); !errors.Is(err, ErrProtocol) {
		t.Fatalf("expected the leader's next try to be refused, found %v", err)
	}
}

// The replica runs as the next release, and uses its protocol. It takes a snapshot by itself, so that this release refuses to open
// the directory, and never looks ready.
func TestNewerSnapshotPreventsDowngrade(t *testing.T) {
	r := newTestRegion(t, func(o *Options) { o.protocol = nextProtocol })
	n := r.start("a", withBootstrap)
	r.do(createUSWest())
	r.do(&UpdateReplica{newerReplica("a")})
	result, err := n.propose(context.Background(), newerCommand("x"))
	if err != nil {
		t.Fatal(err)
	}
	await.True(t, waitTimeout, "a snapshot has the command", func() bool { return n.Stats().Snapshot >= result.Index })
	r.stop("a")
	r.tweak = nil // drops the option that sets nextProtocol
	if n, err := Open(r.options("a", noBootstrap)); !errors.Is(err, ErrHalted) {
		if err == nil {
			_ = n.Shutdown()
		}
		t.Fatalf("expected ErrHalted, found %v", err)
	}
}

// slowToClose stands for all that Raft's shutdown can wait for.
type slowToClose struct {
	raft.StreamLayer
	released <-chan struct{}
}

func (s slowToClose) Close() error {
	<-s.released
	return s.StreamLayer.Close()
}

func TestHaltIsReportedBeforeRaftHasStopped(t *testing.T) {
	halted, released := make(chan error, 1), make(chan struct{})
	defer close(released)
	r := newTestRegion(t, func(o *Options) {
		o.OnHalt = func(err error) { halted <- err }
		o.Stream = slowToClose{o.Stream, released}
	})
	n := r.start("a", withBootstrap)
	r.do(createUSWest())
	must.OK(t, n.raft.Apply(must.Get(newerCommand("x").Encode()), waitTimeout).Error()) // as a newer leader would
	await.True(t, waitTimeout, "the halt is reported", func() bool { return len(halted) == 1 })
}
