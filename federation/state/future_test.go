package state

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// blockingFSM is a state machine whose Apply blocks until it is released.
type blockingFSM struct {
	raft.MockFSM
	free chan struct{}
}

func (s *blockingFSM) Apply(*raft.Log) any                           { return <-s.free }
func (s *blockingFSM) StoreConfiguration(uint64, raft.Configuration) {}

// The state machine blocks, so Raft's futures never complete. await must still return once the node is closing. It relies on
// reflection into each type of future, which an upgrade of hashicorp/raft could break.
func TestAwaitReturnsAfterShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := raft.NewInmemStore()
		machine := &blockingFSM{free: make(chan struct{})}
		config := raft.DefaultConfig()
		config.LocalID, config.LogOutput = "a", io.Discard
		address, transport := raft.NewInmemTransport("a")
		r, err := raft.NewRaft(config, machine, store, store, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Shutdown()
		defer close(machine.free)
		r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: address}}})
		<-r.LeaderCh()
		n := &Node{closing: make(chan struct{})}
		close(n.closing)
		for _, future := range []raft.Future{r.Apply(nil, 0), r.Barrier(0), r.AddVoter("a", address, 0, 0)} {
			if err := n.await(future); !errors.Is(err, raft.ErrRaftShutdown) {
				t.Errorf("%T: expected the shutdown to end the wait, found %v", future, err)
			}
		}
	})
}
