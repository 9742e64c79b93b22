package state

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
)

// Node is this replica's part in the region's Raft.
type Node struct {
	opts       Options
	raft       *raft.Raft
	machine    *machine
	disk       *disk
	transport  *idleTransport
	stream     *trackedStream
	diskErrors *diskErrors
	watch      *diskWatch
	space      *spaceMeter
	metrics    *metrics
	leading    subscribers // signalled when this replica may have gained or lost the leadership

	closing   chan struct{}
	closeOnce sync.Once
	closeErr  error
	wg        sync.WaitGroup
}

// Open starts the replica's Raft from what its data directory holds. Damage is an
// error that names the file and the remedy; nothing is deleted.
func Open(opts Options) (*Node, error) {
	opts.setDefaults()
	if err := opts.check(); err != nil {
		return nil, err
	}
	disk, err := openDisk(opts.Dir, newRaftLogger(opts.Logger))
	if err != nil {
		return nil, err
	}
	n := &Node{
		opts: opts, disk: disk, machine: newMachine(opts.protocol), diskErrors: newDiskErrors(opts.Clock),
		space: &spaceMeter{dir: opts.Dir, measure: spaceOf}, closing: make(chan struct{}),
	}
	if err := n.start(); err != nil {
		return nil, errors.Join(err, n.abort())
	}
	return n, nil
}

func (n *Node) start() error {
	if n.opts.Bootstrap {
		if err := n.bootstrap(); err != nil {
			return err
		}
	}
	halt := make(chan error, 1)
	n.machine.onHalt = func(err error) { halt <- err } // called at most once, at an entry that this release cannot apply
	n.machine.onSnapshot = func(err error) { n.diskErrors.note(savingSnapshot, err) }
	n.metrics = newMetrics(n)
	n.machine.onApplied = n.metrics.countCommand
	n.stream = newTrackedStream(n.opts.Stream)
	n.watch = newDiskWatch(n.opts.Running, n.metrics.observeWrite, n.diskChanged)
	n.watch.beforeWrite = n.opts.BeforeWrite
	// Send one request at a time to each follower. With pipelining, a rejected request (as on
	// a full disk) can block hashicorp/raft 1.7 forever if two more were sent after it. The
	// follower then receives nothing until the leader changes.
	votes := newVoteTransport(n.opts.RaftID, raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider: addresses(n.opts.AddressOf), Stream: n.stream,
		MaxPool: 3, MaxRPCsInFlight: 1, Timeout: max(n.opts.Timing.Apply, n.opts.Timing.Heartbeat), Logger: newRaftLogger(n.opts.Logger),
	}))
	n.transport = newIdleTransport(votes, &n.opts)
	notify := make(chan bool, 8)
	if err := n.startRaft(notify); err != nil {
		return err
	}
	if err := n.metrics.register(n.opts.Registerer); err != nil {
		return errors.Join(err, n.raft.Shutdown().Error())
	}
	n.wg.Go(func() { n.transport.pass(n.configuration, n.closing) })         // hands incoming requests to Raft
	n.wg.Go(func() { n.leading.follow(notify, n.endLeadership, n.closing) }) // signals changes of leadership
	n.wg.Go(func() { n.watchHalt(halt) })
	n.wg.Go(n.limitReplay)                                               // writes snapshots, to keep restarts short
	n.wg.Go(n.adaptElections)                                            // lengthens the election timeout on slow disks
	n.wg.Go(func() { n.probeDisk(measuredStable{n.disk.log, n.watch}) }) // detects a hung disk in an idle region
	return nil
}

// endLeadership aborts delayed and large requests, which Raft would wait for before it stops its heartbeats.
func (n *Node) endLeadership() {
	n.transport.endLeadership()
	n.stream.abortTransfers()
}

// startRaft starts hashicorp/raft, which panics on a log it cannot read.
func (n *Node) startRaft(notify chan<- bool) (err error) {
	defer func() {
		if p := recover(); p != nil {
			cause, ok := p.(error)
			if !ok {
				cause = fmt.Errorf("%v", p)
			}
			err = damagedFile(filepath.Join(n.opts.Dir, logFile), cause)
		}
	}()
	// The wrappers time each write (measured), record its errors (watched), and tell the transport of new entries (announced).
	// keptTail puts truncated entries back if their replacements could not be written.
	stable := &watchedStable{StableStore: measuredStable{n.disk.log, n.watch}, diskErrors: n.diskErrors, closed: n.closing}
	announced := announcedLog{LogStore: &keptTail{LogStore: measuredLog{n.disk.log, n.watch}}, grows: n.transport.setLastIndex}
	logs := &watchedLog{LogStore: announced, diskErrors: n.diskErrors}
	snaps := &watchedSnapshots{SnapshotStore: n.disk.snaps, diskErrors: n.diskErrors, onConfiguration: n.machine.noteConfiguration}
	n.raft, err = raft.NewRaft(n.opts.raftConfig(notify), n.machine, logs, stable, snaps, n.transport)
	if halted := n.machine.haltedErr(); err != nil && halted != nil {
		return fmt.Errorf("start Raft from %s: %w", n.opts.Dir, halted)
	}
	if err != nil {
		return fmt.Errorf("start Raft: %w", damagedFile(n.opts.Dir, err))
	}
	return nil
}

// configuration returns the newest Raft configuration in this replica's log, committed or not.
func (n *Node) configuration() raft.Configuration { return n.raft.GetConfiguration().Configuration() }

func (n *Node) bootstrap() error {
	exists, err := n.disk.exists()
	if err != nil || exists {
		return err
	}
	only := raft.Configuration{Servers: []raft.Server{server(n.opts.RaftID, raft.Voter)}}
	conf := n.opts.raftConfig(nil)
	err = raft.BootstrapCluster(conf, n.disk.log, n.disk.log, n.disk.snaps, discardTransport(), only)
	if err != nil {
		return fmt.Errorf("bootstrap the region's Raft in %s: %w", n.opts.Dir, err)
	}
	return nil
}

// server returns a replica's entry for the Raft configuration. Its real address is looked up by ID.
func server(id string, suffrage raft.ServerSuffrage) raft.Server {
	return raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id), Suffrage: suffrage}
}

// watchHalt takes a halted replica out of Raft. A follower that confirms entries that it
// cannot apply would block its region later.
func (n *Node) watchHalt(halt <-chan error) {
	select {
	case err := <-halt:
		n.opts.Logger.Error("replica halted", "replica", n.opts.RaftID, "error", err)
		n.opts.OnHalt(err) // first, because the shutdown waits for calls to unreachable replicas, and this one would look ready
		if err := n.raft.Shutdown().Error(); err != nil {
			n.opts.Logger.Error("cannot shut down Raft after halting", "replica", n.opts.RaftID, "error", err)
		}
	case <-n.closing:
	}
}

// Shutdown stops Raft and closes the files. It may be called more than once.
func (n *Node) Shutdown() error {
	n.closeOnce.Do(func() {
		close(n.closing)
		err := n.raft.Shutdown().Error()
		n.wg.Wait()
		n.metrics.unregister(n.opts.Registerer)
		n.closeErr = errors.Join(err, n.closeTransport(), n.disk.close())
	})
	return n.closeErr
}

func (n *Node) abort() error {
	close(n.closing)
	return errors.Join(n.closeTransport(), n.disk.close())
}

func (n *Node) closeTransport() error {
	if n.transport == nil {
		return nil
	}
	err := n.transport.Close()
	n.stream.closeAll()
	return err
}

// Read runs f on the state as this replica knows it. f must be quick, must not
// change anything and must not keep the State; what its methods return may be
// kept.
func (n *Node) Read(f func(*State)) { n.machine.read(f) }

// Export returns what the region publishes to others; see [State.Export].
func (n *Node) Export() (catalog.Snapshot, bool) { return n.machine.copy().Export() }

// Own returns what the region's own replicas serve; see [State.Own].
func (n *Node) Own() catalog.Snapshot { return n.machine.copy().Own() }

// DeltasSince returns the deltas from v to now; see [State.DeltasSince].
func (n *Node) DeltasSince(v catalog.Version) (deltas []catalog.Delta, ok bool) {
	n.Read(func(s *State) { deltas, ok = s.DeltasSince(v) })
	return deltas, ok
}

// Subscribe returns a channel that is signalled when exported records may have changed. Read
// the changes with [Node.DeltasSince]. If that returns false, use [Node.Own] or [Node.Export].
// Call the returned function to unsubscribe.
func (n *Node) Subscribe() (<-chan struct{}, func()) { return n.machine.changes.subscribe() }

// Leader returns the Raft id of the leader. A replica whose disk hangs knows none.
func (n *Node) Leader() (string, bool) {
	if n.watch.hangs() {
		return "", false
	}
	_, id := n.raft.LeaderWithID()
	return string(id), id != ""
}

// IsLeader reports whether this replica leads.
func (n *Node) IsLeader() bool { return n.raft.State() == raft.Leader && !n.watch.hangs() }

// LeaderCh returns a channel that is signalled when this replica may have gained or lost the leadership; see [Node.IsLeader]. Call
// the returned function to unsubscribe.
func (n *Node) LeaderCh() (<-chan struct{}, func()) { return n.leading.subscribe() }

// Snapshot writes a snapshot now. Without anything new it does nothing.
func (n *Node) Snapshot() error {
	err := n.raft.Snapshot().Error()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("write a snapshot in %s: %w", n.opts.Dir, err)
	}
	return nil
}

// TransferLeadership transfers the leadership to another voter.
func (n *Node) TransferLeadership() error {
	if err := n.await(n.raft.LeadershipTransfer()); err != nil {
		return fmt.Errorf("transfer the Raft leadership: %w", err)
	}
	return nil
}

// TransferLeadershipTo transfers the leadership to the voter with that Raft id.
func (n *Node) TransferLeadershipTo(raftID string) error {
	address, err := addresses(n.opts.AddressOf).ServerAddr(raft.ServerID(raftID))
	if err != nil {
		return err
	}
	return n.await(n.raft.LeadershipTransferToServer(raft.ServerID(raftID), address))
}

// Backup writes the state at one consistent index as a self-describing archive
// for [Restore]. On the leader it holds everything that was acknowledged before
// the call.
func (n *Node) Backup(ctx context.Context, w io.Writer) (Manifest, error) {
	if n.IsLeader() {
		if _, err := n.Barrier(ctx); err != nil {
			return Manifest{}, fmt.Errorf("back up: %w", err)
		}
	}
	return writeBackup(w, n.machine.copy(), n.opts.Clock())
}
