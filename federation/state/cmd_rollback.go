package state

import (
	"fmt"
	"time"

	"github.com/federator/federator/catalog/raftprotocol"
)

// NoteRollback records that the region's data was put back from an older copy. The region then continues as after a restore:
// it drops its join tokens, publishes nothing until [SetEpoch], and merges the objects of the other regions.
type NoteRollback struct {
	// Epoch is the epoch of the copy. If the region has left it, the rollback is already handled, and the result is [ErrStale].
	Epoch uint64 `json:"epoch"`
	// Started is when the replica started from the copy.
	Started time.Time `json:"started"`
	// Evidence says how the rollback was found.
	Evidence string `json:"evidence"`
}

func (*NoteRollback) kind() Type { return typeNoteRollback }

func (*NoteRollback) requiredProtocol() int { return raftprotocol.Rollback }

func (n *NoteRollback) audit() (target, detail string) {
	return fmt.Sprint("epoch ", n.Epoch), n.Evidence
}

func (n *NoteRollback) validate() error {
	if n.Epoch == 0 || n.Started.IsZero() || len(n.Evidence) > maxAuditDetail {
		return ErrInvalid.withf("rollback: expected an epoch, a time, and evidence of at most %d bytes", maxAuditDetail)
	}
	return nil
}

func (n *NoteRollback) apply(c *change) (any, error) {
	if n.Epoch != c.about.Epoch || c.about.NeedsEpoch {
		return nil, ErrStale.withf("the region has left epoch %d, or is about to", n.Epoch)
	}
	c.onCommit(func() {
		c.about.NeedsEpoch = true
		c.about.ObjectsSuspect = true
		c.about.RolledBack = n.Started.UTC()
		clear(c.tokens)
	})
	return nil, nil
}
