// Package superseded keeps revocations and admissions from being lost when a diverged trust list replaces another.
//
// Trust lists normally form one line, in which each has all revocations of its predecessors. A takeover during a partition
// forks that line: the former authority region goes on to remove regions, revoke keys and admit regions, and the list of the
// takeover then wins everywhere. A restored authority region can fork it too.
//
// Every replica that has seen the losing list therefore keeps it, goes on enforcing its revocations, and sends it to the
// authority region, which repeats its decisions. The signature of a root proves them, so any replica can deliver them.
package superseded

import (
	"fmt"
	"slices"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
)

// Trust is a trust list with its rotation plan, which is empty if it is unknown.
type Trust struct {
	List identity.List
	Plan *rotation.Plan
}

// RemovalReason is the format of the reason with which a trust list revokes the CAs of a removed region.
const RemovalReason = "region %s was removed"

// keepsRemovedRegion reports whether a revocation is the removal of a region that is still a member. Its CA may be revoked here too,
// by a taint, which has only given the region another one.
func (t Trust) keepsRemovedRegion(r identity.Revocation) bool {
	history := t.Plan.Region(r.Region)
	return r.Reason == fmt.Sprintf(RemovalReason, r.Region) && history.Key(r.KeyID) != nil && t.List.ListsRegion(r.Region, history.Epoch)
}

// Loss has the decisions that the current trust list lacks.
type Loss struct {
	// Revocations must be enforced until the authority region repeats them. RevokedKeys are the revocations of keys other than the
	// CAs of members.
	Revocations, RevokedKeys []identity.Revocation
	// Removed and Tainted name the regions that were removed, or whose CA was tainted.
	Removed, Tainted []string
	// Joined has the CAs of the regions that were admitted.
	Joined []identity.ListedIntermediate
	// NewRegions adds those regions to the plan, so that the new root certifies their CAs.
	NewRegions []rotation.Step
	// Rotated has the CAs with which members now sign, by region.
	Rotated map[string]rotation.Key
	// Overruled are the revocations that are not repeated.
	Overruled []identity.Revocation
}

// IsRepeatable reports whether the authority region has anything to repeat.
func (l *Loss) IsRepeatable() bool {
	return len(l.Revocations)+len(l.Joined) > 0 || l.ChangesPlan()
}

// ChangesPlan reports whether the rotation plan lacks anything.
func (l *Loss) ChangesPlan() bool { return len(l.Tainted)+len(l.NewRegions)+len(l.Rotated) > 0 }

// Compare returns the decisions of an old trust list that the current one lacks. removed reports whether an epoch of a region was
// removed.
func Compare(old, current Trust, removed func(region string, epoch uint64) bool) Loss {
	var loss Loss
	for _, r := range old.List.Revoked {
		if !revokes(current.List, r) && !current.Plan.IsTainted(r.KeyID) || current.keepsRemovedRegion(r) {
			loss.addRevocation(r, old.List, current)
		}
	}
	for _, ca := range old.List.Intermediates {
		known := slices.ContainsFunc(current.List.Intermediates, func(listed identity.ListedIntermediate) bool {
			return listed.Region == ca.Region && listed.Epoch >= ca.Epoch
		})
		if !known && !removed(ca.Region, ca.Epoch) && !revokes(current.List, identity.Revocation{KeyID: ca.KeyID, Region: ca.Region}) {
			loss.Joined = append(loss.Joined, ca)
		}
	}
	for i := range old.Plan.Regions {
		loss.compareCAs(&old.Plan.Regions[i], current)
	}
	slices.Sort(loss.Tainted)
	loss.Tainted = slices.Compact(loss.Tainted)
	return loss
}

func (l *Loss) addRevocation(r identity.Revocation, old identity.List, current Trust) {
	history := current.Plan.Region(r.Region)
	switch {
	case history.Key(r.KeyID) == nil: // not a member's CA, but for example a replica's key
		l.RevokedKeys = append(l.RevokedKeys, r)
	case old.ListsRegion(r.Region, history.Epoch): // the CA was revoked, and its region stayed a member
		l.Tainted = append(l.Tainted, r.Region)
	case r.Region == current.Plan.Authority:
		// The old list removed the region that has since taken over. It must stay, or no region could sign a trust list.
		l.Overruled = append(l.Overruled, r)
		return
	default: // the old list no longer has the region, so it had removed it
		l.Removed = append(l.Removed, r.Region)
	}
	l.Revocations = append(l.Revocations, r)
}

// compareCAs records what the current plan lacks of a region's old CA history: the region itself, a taint, or a newer CA.
func (l *Loss) compareCAs(old *rotation.KeyHistory, trust Trust) {
	plan, active := trust.Plan, *old.Active()
	current := plan.Region(old.Region)
	if current == nil || current.Epoch < old.Epoch { // the plan lacks the region, or this epoch of it
		willBeListed := identity.List{Intermediates: l.Joined}.Lists(active.ID)
		if trust.List.Lists(active.ID) || willBeListed {
			l.NewRegions = append(l.NewRegions, rotation.Step{
				Action: rotation.Adopt,
				Level:  rotation.Intermediate,
				Region: old.Region,
				Epoch:  old.Epoch,
				Key:    active,
			})
		}
		return
	}
	if current.Epoch > old.Epoch { // the old history is of an epoch that has ended
		return
	}
	for _, k := range current.Listed() {
		if oldKey := old.Key(k.ID); oldKey != nil && oldKey.Tainted && !k.Tainted {
			l.Tainted = append(l.Tainted, old.Region)
		}
	}
	// The region has rotated if the current plan does not know its key, and that key is newer than the plan's active one. An older unknown
	// key has merely been forgotten.
	if !active.Tainted && plan.Key(active.ID) == nil && active.Since.After(current.Active().Since) {
		if l.Rotated == nil {
			l.Rotated = map[string]rotation.Key{}
		}
		l.Rotated[old.Region] = active
	}
}

func revokes(list identity.List, r identity.Revocation) bool {
	return slices.ContainsFunc(list.Revoked, func(listed identity.Revocation) bool { return sameTarget(listed, r) })
}

func sameTarget(a, b identity.Revocation) bool {
	a.Reason, a.At = b.Reason, b.At // ignore these fields
	return a == b
}
