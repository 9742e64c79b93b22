package state

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog/raftprotocol"
)

// machine adapts a [State] to raft.FSM. It locks the state, notifies subscribers, and halts
// permanently at a command that it cannot run.
type machine struct {
	mu    sync.RWMutex
	state *State
	cost  *replayCost // measures the log since the last snapshot, to decide when the next one is due

	protocol   int // the newest version of commands that it can run
	onHalt     func(error)
	onApplied  func(Type, Result) // for metrics
	onSnapshot func(error)        // outcome of writing a snapshot
	halted     error
	changes    subscribers
	applied    chan struct{} // closed and replaced with every index

	configIndex uint64 // the log index of the newest Raft configuration that was agreed on
}

func newMachine(protocol int) *machine {
	return &machine{
		state: NewState(), cost: newReplayCost(), protocol: protocol,
		onHalt: func(error) {}, onApplied: func(Type, Result) {}, onSnapshot: func(error) {},
		applied: make(chan struct{}),
	}
}

// Apply runs one committed log entry. It returns a Result, or an error once the machine has halted.
func (m *machine) Apply(entry *raft.Log) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.halted != nil {
		return m.halted
	}
	env, err := DecodeEnvelope(entry.Data)
	if err != nil {
		return m.halt(fmt.Sprintf("log entry %d", entry.Index), err)
	}
	protocolBefore := m.state.about.Protocol
	result, delta, err := m.state.applyAs(env, m.protocol)
	if err != nil {
		return m.halt(fmt.Sprintf("log entry %d", entry.Index), err)
	}
	m.state.applied, result.Index = entry.Index, entry.Index
	m.cost.add(len(entry.Data))
	if m.state.about.Protocol > max(protocolBefore, raftprotocol.OldestPeer) {
		// The previous release now cannot replay this log. With a snapshot it finds that out at its start, and not after it has
		// reported ready. So a rollback in Kubernetes stops at the first pod, and the region keeps its quorum.
		m.cost.requireSnapshot()
	}
	m.wakeIndexWaiters()
	if delta != nil || env.Type == TypeSetEpoch { // a new epoch has no delta, but subscribers must read a new snapshot
		m.changes.signal()
	}
	m.onApplied(env.Type, result)
	return result
}

// StoreConfiguration records the log index of a committed Raft configuration; see
// raft.ConfigurationStore. There is no other way to learn it, because raft.GetConfiguration
// always returns index 0.
func (m *machine) StoreConfiguration(index uint64, _ raft.Configuration) { m.noteConfiguration(index) }

// noteConfiguration is also called with the index in a snapshot, whose log entry may have been compacted.
func (m *machine) noteConfiguration(index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.configIndex = max(m.configIndex, index)
}

func (m *machine) configurationIndex() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.configIndex
}

// halt stops the machine. Skipping the entry would make this replica diverge unnoticed.
func (m *machine) halt(where string, err error) error {
	m.halted = ErrHalted.withf("halted at %s, nothing was lost: %v", where, err)
	m.onHalt(m.halted)
	return m.halted
}

// Snapshot copies the state, which is quick; Raft persists the copy while new entries are applied.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.halted != nil {
		return nil, m.halted
	}
	return &stateSnapshot{state: m.state.clone(), done: m.onSnapshot, stored: m.cost.mark()}, nil
}

// Restore replaces the state with a snapshot, or leaves it unchanged on error. It halts if the
// snapshot requires a newer release, because the leader would resend it forever.
func (m *machine) Restore(r io.ReadCloser) error {
	defer r.Close()
	source := &io.LimitedReader{R: r, N: math.MaxInt64} // counts the bytes
	s, err := ReadSnapshot(source)
	if err == nil {
		err = s.understoodBy(m.protocol)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case errors.Is(err, ErrProtocol) && m.halted == nil:
		return m.halt("a snapshot", err)
	case err != nil:
		return err
	}
	m.state = s
	snapshotBytes := math.MaxInt64 - source.N
	recordSnapshot := m.cost.mark()
	recordSnapshot(snapshotBytes) // the snapshot covers all entries so far, so none is left to replay
	m.wakeIndexWaiters()
	m.changes.signal()
	return nil
}

func (m *machine) wakeIndexWaiters() {
	close(m.applied)
	m.applied = make(chan struct{})
}

func (m *machine) read(f func(*State)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	f(m.state)
}

func (m *machine) haltedErr() error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.halted
}

// stateSnapshot is the immutable copy that becomes a snapshot on disk.
type stateSnapshot struct {
	state  *State
	done   func(error)
	stored func(bytes int64) // called if the snapshot was written
}

// Persist writes the copy.
func (s *stateSnapshot) Persist(sink raft.SnapshotSink) error {
	counted := &countingSink{SnapshotSink: sink}
	err := s.state.WriteSnapshot(counted)
	if err == nil {
		err = sink.Close()
	}
	if err != nil {
		err = fmt.Errorf("write snapshot %s: %w", sink.ID(), err)
		_ = sink.Cancel() // the write error is the one that matters
	} else {
		s.stored(counted.bytes)
	}
	s.done(err)
	return err
}

// Release has nothing to free.
func (*stateSnapshot) Release() {}

// position returns the last index applied, and a channel that is closed when there is another.
func (m *machine) position() (<-chan struct{}, uint64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.applied, m.state.applied
}

func (m *machine) copy() *State {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.clone()
}
