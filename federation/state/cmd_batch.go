package state

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog/raftprotocol"
)

// batch runs several commands as one, so they share one delta. If one of them is refused, nothing changes.
//
// Each command reads the state from before the batch, so no two of them should write the same record.
type batch struct {
	Steps []step `json:"steps"`
}

// step is one command of a batch. Exactly one field is set.
type step struct {
	Object  *PutObject  `json:"object,omitempty"`
	Sets    *PutSets    `json:"sets,omitempty"`
	Rollout *PutRollout `json:"rollout,omitempty"`
	Audit   *Audit      `json:"audit,omitempty"`
}

// Batch returns a command that runs all of some commands, or none. It is invalid unless each of them is a pointer to a
// [PutObject], a [PutSets], a [PutRollout] or an [Audit].
func Batch(commands ...Command) Command {
	b := &batch{Steps: make([]step, len(commands))}
	for i, cmd := range commands {
		switch cmd := cmd.(type) {
		case *PutObject:
			b.Steps[i].Object = cmd
		case *PutSets:
			b.Steps[i].Sets = cmd
		case *PutRollout:
			b.Steps[i].Rollout = cmd
		case *Audit:
			b.Steps[i].Audit = cmd
		}
	}
	return b
}

// ObjectsWrittenBy returns the command if it is a [PutObject], and those steps if it is a batch.
func ObjectsWrittenBy(cmd Command) (puts []*PutObject) {
	switch cmd := cmd.(type) {
	case *PutObject:
		puts = append(puts, cmd)
	case *batch:
		for _, s := range cmd.Steps {
			if s.Object != nil {
				puts = append(puts, s.Object)
			}
		}
	}
	return puts
}

// command returns the step's command, or nil unless exactly one field is set. Each case matches if all other fields are nil.
func (s step) command() Command {
	switch s {
	case step{}:
		return nil
	case step{Object: s.Object}:
		return s.Object
	case step{Sets: s.Sets}:
		return s.Sets
	case step{Rollout: s.Rollout}:
		return s.Rollout
	case step{Audit: s.Audit}:
		return s.Audit
	}
	return nil
}

func (*batch) kind() Type { return typeBatch }

// audit returns nothing, because each step has its own entry.
func (*batch) audit() (target, detail string) { return "", "" }

func (b *batch) requiredProtocol() int {
	need := raftprotocol.Batches
	for _, s := range b.Steps {
		if cmd := s.command(); cmd != nil {
			need = max(need, versionOf(cmd))
		}
	}
	return need
}

func (b *batch) validate() error {
	if i := slices.IndexFunc(b.Steps, func(s step) bool { return s.command() == nil }); i >= 0 {
		return ErrInvalid.withf("step %d of a batch: expected one write of an object, of services, of a rollout or of an audit entry", i+1)
	}
	for _, s := range b.Steps {
		if err := s.command().validate(); err != nil {
			return err
		}
	}
	return nil
}

func (b *batch) apply(c *change) (any, error) {
	start := c.meta.Time
	defer func() { c.meta.Time = start }()
	for i, s := range b.Steps {
		// Of two conflicting routes or policies, the older one wins. A nanosecond per step makes that follow the order of the batch.
		c.meta.Time = start.Add(time.Duration(i))
		if _, err := s.command().apply(c); err != nil {
			return nil, err
		}
		c.onCommit(func() { c.log(s.command()) })
	}
	return nil, nil
}
