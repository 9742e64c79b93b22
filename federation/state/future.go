package state

import (
	"reflect"

	"github.com/hashicorp/raft"
)

// await waits for a future, at most until the node shuts down.
//
// If hashicorp/raft 1.7 shuts down while an entry is queued for the state machine, that entry's future blocks forever. A future also
// returns when its ShutdownCh is closed, but Raft sets that field only for snapshots. It is set here by reflection, because the
// types of the futures are not exported.
func (n *Node) await(future raft.Future) error {
	if field := reflect.Indirect(reflect.ValueOf(future)).FieldByName("ShutdownCh"); field.CanSet() {
		field.Set(reflect.ValueOf(n.closing))
	}
	return future.Error()
}
