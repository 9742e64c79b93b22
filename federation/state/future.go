package state

import (
	"reflect"

	"github.com/hashicorp/raft"
)

// await waits for a future, at most until the node shuts down.
//
// hashicorp/raft 1.7 never answers an entry that is queued for the state machine when it shuts
// down. Its futures have a field for that, ShutdownCh, which it sets for snapshots only; their
// types are not exported.
func (n *Node) await(future raft.Future) error {
	if field := reflect.Indirect(reflect.ValueOf(future)).FieldByName("ShutdownCh"); field.CanSet() {
		field.Set(reflect.ValueOf(n.closing))
	}
	return future.Error()
}
