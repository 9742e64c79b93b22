package state

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

// maxRolloutWrites allows a rollout, a ballot and an active backend in one command.
const maxRolloutWrites = 3

// PutRollout writes the local region's objects of a rollout, all or none. It fails with
// [ErrConflict] if one of them has changed since the writer read it, so that a region cannot both
// abort a rollout and vote to finish it.
type PutRollout struct {
	Rollout string         `json:"rollout"`
	Writes  []RolloutWrite `json:"writes"`
	// Detail is the audit entry. A command without one is not audited.
	Detail string `json:"detail,omitempty"`
}

// RolloutWrite is one object of a [PutRollout].
type RolloutWrite struct {
	catalog.ObjectKey
	Spec json.RawMessage `json:"spec"`
	// Seen is the generation that the writer read, or zero if the object did not exist.
	Seen uint64 `json:"seen,omitempty"`
}

func (*PutRollout) kind() Type { return TypePutRollout }

func (*PutRollout) requiredProtocol() int { return raftprotocol.Traffic }

func (p *PutRollout) audit() (target, detail string) {
	if p.Detail == "" {
		return "", ""
	}
	return "rollout/" + p.Rollout, p.Detail
}

func (p *PutRollout) validate() error {
	if n := len(p.Writes); n == 0 || n > maxRolloutWrites || p.Rollout == "" || len(p.Rollout) > maxObjectName {
		return ErrInvalid.withf("rollout %.100q: expected an ID and 1 to %d objects, found %d", p.Rollout, maxRolloutWrites, n)
	}
	kinds := []catalog.ObjectKind{catalog.KindRolloutRun, catalog.KindRolloutBallot, catalog.KindActiveBackend}
	for _, w := range p.Writes {
		if !slices.Contains(kinds, w.Kind) || len(w.Spec) > catalog.MaxSpec {
			return ErrInvalid.withf("rollout %s: expected an object of a rollout with at most %d bytes, found a %.63q with %d", p.Rollout, catalog.MaxSpec, w.Kind, len(w.Spec))
		}
		if err := checkObject(w.ObjectKey, w.Spec, false); err != nil {
			return err
		}
	}
	return nil
}

func (p *PutRollout) apply(c *change) (any, error) {
	if err := c.checkMayVote(); err != nil { // after a restore, the region may have forgotten how it voted
		return nil, err
	}
	for _, w := range p.Writes {
		if !strings.HasSuffix(w.Name, "@"+c.about.Region) { // each region writes only its own objects, named NAME@REGION
			return nil, ErrInvalid.withf("%s does not belong to region %s", w.ObjectKey, c.about.Region)
		}
		var generation uint64
		if old := c.Object(w.ObjectKey); old != nil && !old.Deleted {
			generation = old.Version.Generation
		}
		if generation != w.Seen {
			return nil, ErrConflict.withf("rollout %s has changed meanwhile; try again", p.Rollout)
		}
		c.putRegionalObject(w.ObjectKey, w.Spec)
	}
	return nil, nil
}
