package rotator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
)

// auditEntry is an entry of the audit trail, with its author.
type auditEntry struct {
	meta state.Meta
	state.Audit
}

// entriesOf returns the audit entry for an operator's change to the CAs, given the sentences that describe its effects, if any.
func entriesOf(req *pb.ForwardCAChangeRequest, effects []string) []auditEntry {
	c := req.GetChange()
	effects = slices.Concat(effects, orderOf(c).Risks())
	if len(effects) == 0 {
		return nil
	}
	return []auditEntry{{
		meta: state.Meta{Actor: req.GetActor(), From: fmt.Sprintf("%.128s", req.GetOrigin())},
		Audit: state.Audit{
			Action: "ca-" + c.GetAction(),
			Target: cmp.Or(strings.TrimSpace(c.GetLevel()+" "+c.GetRegion()), "rotations"),
			Detail: strings.Join(effects, " "),
		},
	}}
}

// audited writes the entries of a change, and then makes it. In the other order, a leader that fails in between would
// leave a change without an entry. If the change fails, further entries say so where that is still possible.
func (r *Rotator) audited(ctx context.Context, entries []auditEntry, change func() error) error {
	for _, e := range entries {
		if _, err := r.Region.Propose(ctx, e.meta, &e.Audit); err != nil {
			return fmt.Errorf("write the audit entry of %s: %w", e.Action, err)
		}
	}
	err := change()
	if err == nil {
		return nil
	}
	for _, e := range entries {
		e.Detail = "not confirmed, and may have had no effect: " + err.Error()
		_, _ = r.Region.Propose(ctx, e.meta, &e.Audit) // the caller reports the first error
	}
	return err
}
