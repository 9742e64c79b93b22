package probe

import (
	"errors"
	"sync/atomic"
)

// Proof remembers whether this replica has reached a target. Until it has, a failed probe may only show a firewall that admits none but
// the clients. So a probe that nobody has configured is held against a target only after this proof. It is safe for concurrent use.
type Proof struct{ reached atomic.Bool }

// Note records the result of a probe, and reports whether it counts.
func (p *Proof) Note(err error) (counts bool) {
	if err == nil {
		p.reached.Store(true)
	}
	return p.Holds() && !IsInconclusive(err)
}

// Holds reports whether the target was reached.
func (p *Proof) Holds() bool { return p.reached.Load() }

// [Options.Once] can return these errors in place of a result.
var (
	// ErrNoResult leaves the health as it is.
	ErrNoResult = errors.New("the probe has no result")
	// ErrUnproven makes it unknown.
	ErrUnproven = errors.New("no replica reaches it")
)
