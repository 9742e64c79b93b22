package provenance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// A region that is cut off, or was restored, still accepts an operator that another region has deleted. What the operator creates there
// is suspended when the regions meet, until an admin keeps or deletes it.
//
// The record of a credential lists the creations behind it, and inherits them like a chain. The deletion of an operator stores the
// operator's latest creation in each region, as far as the deleting region knows. A later one is concurrent with the deletion. Only
// times of the same region are compared, so a skew between regions has no effect.
//
// No concurrent write may hide either fact. So each deletion has an object of its own, named after the revocation and a random ID, and
// all of them count. Otherwise the operator could delete itself once more, in the region that knows its creations. And because any
// region may renew an operator, each region lists the creations of an operator in its own record, named operator/NAME@REGION.

// creation says that an operator has created, renewed or kept a credential.
type creation struct {
	// By is the operator's NAME/GRANT.
	By     string `json:"by"`
	Region string `json:"region"`
	// At is in Unix nanoseconds. It grows with each creation of the operator in the region, even if the clock is set back.
	At int64 `json:"at"`
}

const revokedOperators = "revoked/" + typeOperator + "/"

func (c creation) revocation() Credential { return Credential(revokedOperators + c.By) }

// union returns the latest creation of each operator in each region.
func union(lists ...[]creation) []creation {
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b creation) int {
		return cmp.Or(strings.Compare(a.By, b.By), strings.Compare(a.Region, b.Region), cmp.Compare(b.At, a.At))
	})
	return slices.CompactFunc(all, func(a, b creation) bool { return a.By == b.By && a.Region == b.Region })
}

// latestCreations returns the time of an operator's latest creation in each region. It takes the name of the revocation or of a deletion.
func (t *Tracker) latestCreations(revocation Credential) map[string]int64 {
	var stored []*catalog.Object // the catalog may lack the region's last writes
	t.Region.Read(func(s *state.State) { stored = s.Objects(catalog.KindProvenance) })
	latest := map[string]int64{}
	for _, o := range append(stored, t.objects(catalog.KindProvenance)...) {
		rec, _ := specOf[record](o)
		for _, c := range rec.Creations {
			if strings.HasPrefix(string(revocation+"/"), string(c.revocation()+"/")) {
				latest[c.Region] = max(latest[c.Region], c.At)
			}
		}
	}
	return latest
}

// creationsOfCaller returns the creations behind a credential that the caller creates now.
func (t *Tracker) creationsOfCaller(ctx context.Context) []creation {
	caller, p := t.caller(ctx)
	inherited := t.index().creationsOf(caller)
	if p == nil {
		return inherited
	}
	own := creation{By: p.ID.Name + "/" + p.Grant, Region: t.Members.Self.Region}
	own.At = max(t.Now().UnixNano(), t.latestCreations(own.revocation())[own.Region]+1)
	return union(inherited, []creation{own})
}

// index finds provenance objects by the start of their names. It lists them once, and only if it has to.
type index struct {
	*Tracker
	sorted func() []*catalog.Object
}

func (t *Tracker) index() index {
	return index{t, sync.OnceValue(func() []*catalog.Object { return t.Members.Catalog.Objects(catalog.KindProvenance) })}
}

// under includes the names of tombstones.
func (x index) under(prefix Credential) (names []Credential) {
	all := x.sorted()
	i, _ := slices.BinarySearchFunc(all, string(prefix), func(o *catalog.Object, name string) int { return strings.Compare(o.Name, name) })
	for ; i < len(all) && strings.HasPrefix(all[i].Name, string(prefix)); i++ {
		names = append(names, Credential(all[i].Name))
	}
	return names
}

// recordsOf names the records with the creations of a credential. The first is the one that this region writes.
func (x index) recordsOf(c Credential) []Credential {
	if kind, _ := c.split(); kind != typeOperator {
		return []Credential{c}
	}
	own := c + "@" + Credential(x.Members.Self.Region)
	return append([]Credential{own}, slices.DeleteFunc(x.under(c+"@"), func(name Credential) bool { return name == own })...)
}

func (x index) creationsOf(c Credential) (all []creation) {
	for _, name := range x.recordsOf(c) {
		all = union(all, x.recordOf(name).Creations)
	}
	return all
}

// suspension returns nil unless a deletion of one of the credential's creators did not know of the creation.
func (x index) suspension(c Credential) *Suspension {
	for _, made := range x.creationsOf(c) {
		isUnaware := func(deletion Credential) bool { return x.recordOf(deletion).Known[made.Region] < made.At }
		if x.has(made.revocation().key()) && slices.ContainsFunc(x.under(made.revocation()+"/"), isUnaware) {
			operator, _, _ := strings.Cut(made.By, "/")
			return &Suspension{Credential: c, Operator: operator, Region: made.Region}
		}
	}
	return nil
}

// suspended returns the suspensions of the existing credentials. Of the join tokens, it has those that this region could still redeem.
func (x index) suspended() (found []Suspension) {
	if len(x.under(revokedOperators)) == 0 {
		return nil
	}
	seen := map[Credential]bool{}
	for _, o := range x.sorted() {
		name, _, _ := strings.Cut(o.Name, "@")
		c := Credential(name)
		if o.Deleted || seen[c] {
			continue
		}
		seen[c] = true
		if s := x.suspension(c); s != nil && x.Exists(c) && !x.isSpent(c) {
			found = append(found, *s)
		}
	}
	return found
}

// isSpent reports whether a credential is a join token that is used or has expired.
func (t *Tracker) isSpent(c Credential) (spent bool) {
	t.Region.Read(func(s *state.State) {
		token, found := s.Token(strings.TrimPrefix(string(c), typeToken+"/"))
		spent = found && (token.Redeemed != nil || !t.Now().Before(token.Expires))
	})
	return spent
}

// Suspension is the error for a credential that stems from a deleted operator.
type Suspension struct {
	Credential Credential
	// Operator has created or renewed the credential in Region, or one that it stems from.
	Operator, Region string
}

// Cause says why the credential is suspended.
func (s *Suspension) Cause() string {
	return fmt.Sprintf("it stems from what operator %s did in region %s, and the region that deleted that operator or changed its role "+
		"did not know of that", s.Operator, s.Region)
}

func (s *Suspension) Error() string {
	return fmt.Sprintf("%s is suspended, because %s; an admin who recognizes it runs `%s`", s.Credential, s.Cause(), s.Remedy())
}

// Remedy returns the command that makes the credential usable again. Whoever has created or renewed an operator has seen a private key
// for it, so an operator needs a new grant, which ends all its earlier certificates.
func (s *Suspension) Remedy() string {
	if kind, name := s.Credential.split(); kind == typeOperator {
		return "federator operator create " + name + " --role ROLE"
	}
	return "federator ca keep " + string(s.Credential)
}

// CheckKeep refuses to keep a suspended operator whose role was written more than once. The admin then knows the name from another
// certificate than the one that the deleted operator got, and cannot keep one without the other. The generation also shows a deletion
// or a change of the role in between. For any other suspended credential, it returns a warning.
func (t *Tracker) CheckKeep(c Credential) (warning string, err error) {
	s := t.index().suspension(c)
	if s == nil {
		return "", nil
	}
	if kind, name := c.split(); kind == typeOperator {
		if o := t.newest(catalog.ObjectKey{Kind: catalog.KindOperator, Name: name}); o != nil && o.Version.Generation > 1 {
			return "", fmt.Errorf("%s cannot be kept, because the deleted operator %s may have renewed it, and would regain access; "+
				"nothing was changed. To end its earlier certificates and get a new one, run: %s", c, s.Operator, s.Remedy())
		}
	}
	return "; whoever created it, such as the deleted operator " + s.Operator + ", may still hold its key", nil
}

// IsSuspended reports whether a credential is suspended. It accepts a nil receiver.
func (t *Tracker) IsSuspended(c Credential) bool { return t != nil && t.index().suspension(c) != nil }

// Removal returns the command that deletes the credential.
func (s *Suspension) Removal() string {
	switch kind, name := s.Credential.split(); kind {
	case typeToken:
		return "federator token delete " + name
	case typeMachine:
		return "federator svid token delete " + name
	case typeOperator:
		return "federator operator delete " + name
	case typeACME:
		return "in the key's cluster: federator ingress acme-key delete " + name[:max(0, strings.LastIndex(name, "/"))]
	}
	region, name := s.Credential.replica()
	return "in region " + region + ": federator leave " + name + " --compromised"
}

// IsReplica reports whether the credential is a replica. Refusing that could cost its region the quorum, so it stays a member.
func (s *Suspension) IsReplica() bool {
	_, name := s.Credential.replica()
	return name != ""
}

// Check returns [ErrTainted] or a [*Suspension] if a credential must be refused because of its creators.
func (t *Tracker) Check(c Credential) error {
	if t.IsTainted(c) {
		return ErrTainted
	}
	if s := t.index().suspension(c); s != nil {
		return s
	}
	return nil
}
