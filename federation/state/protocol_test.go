package state

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"github.com/federator/federator/federation/catalog"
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

func TestProtocolRisesWithAcceptedCommand(t *testing.T) {
	f := newFoundedFixture(t)
	before := f.s.About().Protocol
	result, _, err := f.s.applyAs(newerCommand("1"), nextProtocol)
	if err != nil || !errors.Is(result.Err(), ErrProtocol) || f.s.About().Protocol != before {
		t.Fatalf("expected it to be refused while an old replica is registered, and protocol %d: found %v, %v, protocol %d", before, result.Err(), err, f.s.About().Protocol)
	}
	f.accept(&UpdateReplica{newerReplica("a")})
	if got := f.s.About().Protocol; got != before {
		t.Fatalf("a replica that understands more raised the protocol to %d", got)
	}
	if result, _, err = f.s.applyAs(newerCommand("2"), nextProtocol); err != nil || result.Err() != nil {
		t.Fatal(err, result.Err())
	}
	if got := f.s.About().Protocol; got != nextProtocol {
		t.Fatalf("expected protocol %d in force, found %d", nextProtocol, got)
	}
	old := replica("b", "west-1")
	old.MaxProtocol = Protocol
	f.refuse(&AdmitReplica{old}, ErrProtocol) // an old replica could not replay the log
	old.Name, old.DiskID = "a", "da"
	f.refuse(&UpdateReplica{old}, ErrProtocol) // a replica cannot register a downgrade either
	f.accept(putSet("west-1", "file", "checkout", "e1"))
	if got := f.s.About().Protocol; got != nextProtocol {
		t.Fatalf("an older command lowered the protocol to %d", got)
	}
}

// newerSnapshot returns a snapshot of a newer release, with a frame that this release does not know.
func newerSnapshot(t *testing.T) []byte {
	s := newFoundedFixture(t).s.clone()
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
		t.Fatalf("expected to be told to upgrade, found %v", err)
	}
}

func TestNewerSnapshotHaltsReceiver(t *testing.T) {
	m := newMachine(Protocol)
	halted := make(chan error, 1)
	m.onHalt = func(err error) { halted <- err }
	before := snapshotOf(t, m.copy())
	if err := m.Restore(io.NopCloser(bytes.NewReader(newerSnapshot(t)))); !errors.Is(err, ErrHalted) {
		t.Fatalf("expected it to halt, found %v", err)
	}
	if err := <-halted; !errors.Is(err, ErrHalted) || !errors.Is(m.haltedErr(), ErrHalted) {
		t.Fatalf("found %v, %v", err, m.haltedErr())
	}
	if !bytes.Equal(before, snapshotOf(t, m.copy())) {
		t.Fatal("the state changed")
	}
	if err := m.Restore(io.NopCloser(bytes.NewReader(newerSnapshot(t)))); !errors.Is(err, ErrProtocol) {
		t.Fatalf("expected the leader's next try to be refused, found %v", err)
	}
}

func TestNewerSnapshotPreventsDowngrade(t *testing.T) {
	r := newTestRegion(t, func(o *Options) { o.protocol = nextProtocol })
	n := r.start("a", withBootstrap)
	r.do(foundUSWest())
	r.do(&UpdateReplica{newerReplica("a")})
	if _, err := n.propose(context.Background(), newerCommand("x")); err != nil {
		t.Fatal(err)
	}
	if err := n.Snapshot(); err != nil {
		t.Fatal(err)
	}
	r.stop("a")
	r.tweak = nil
	if n, err := Open(r.options("a", noBootstrap)); !errors.Is(err, ErrHalted) {
		if err == nil {
			_ = n.Shutdown()
		}
		t.Fatalf("expected it to say that it needs a newer build, found %v", err)
	}
}
