package provenance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/rpc"
)

// ErrTainted says why a credential was revoked.
var ErrTainted = errors.New("it was revoked by the taint of a CA")

// Tracker reads and writes the [Chain] of each credential, which names the CAs of the operators that created it. The operator API
// and the peer port use it to refuse credentials that stem from a tainted (stolen) CA.
type Tracker struct {
	Members *membership.Members
	Region  *consensus.Region
	Plan    func() *rotation.Plan
	Now     func() time.Time
	// Start says whether the data that this replica started with is known to be current.
	Start *Start
}

// record is the spec of a provenance object.
type record struct {
	Chain     Chain      `json:"chain"`
	Creations []creation `json:"creations,omitempty"`
	// Known is set in the deletion of an operator. It has the result of [Tracker.latestCreations] at that time.
	Known map[string]int64 `json:"known,omitempty"`
	// Evicted is set before a tainted replica is removed, so that the keys that it knew are replaced
	// even if the removal is interrupted.
	Evicted *eviction `json:"evicted,omitempty"`
}

type eviction struct {
	JoinedAt time.Time `json:"joinedAt"`
	HeldCA   bool      `json:"heldCA,omitempty"`
}

func (c Credential) key() catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindProvenance, Name: string(c)}
}

// newest returns the current version of an object, which may be a deletion, or nil.
// The region's own writes reach Raft first, and those of other regions reach the catalog first.
func (t *Tracker) newest(key catalog.ObjectKey) *catalog.Object {
	var inRaft *catalog.Object
	t.Region.Read(func(s *state.State) { inRaft = s.Object(key) })
	newest := t.Members.Catalog.Object(key)
	writtenHere := inRaft != nil && inRaft.Version.Region == t.Members.Self.Region
	if writtenHere && (newest == nil || inRaft.Version.Compare(newest.Version) > 0) {
		return inRaft
	}
	return newest
}

func specOf[T any](o *catalog.Object) (spec T, ok bool) {
	ok = o != nil && !o.Deleted && json.Unmarshal(o.Spec, &spec) == nil
	return spec, ok
}

// replace writes an object, or deletes it if spec is nil. It fails with [state.ErrConflict] if the
// object has changed since the caller read old, which may be nil.
func (t *Tracker) replace(ctx context.Context, meta state.Meta, key catalog.ObjectKey, old *catalog.Object, spec any) (err error) {
	put := &state.PutObject{ObjectKey: key, Deleted: spec == nil}
	if put.Deleted && (old == nil || old.Deleted) {
		return nil
	}
	if spec != nil {
		if put.Spec, err = json.Marshal(spec); err != nil {
			return err
		}
	}
	if old != nil {
		put.Seen = &old.Version
		if err := t.Region.Adopt(ctx, meta, old); err != nil {
			return err
		}
	}
	_, err = t.Region.Propose(ctx, meta, put)
	return err
}

func (t *Tracker) recordOf(c Credential) record {
	o := t.newest(c.key())
	r, _ := specOf[record](o)
	return r
}

func (t *Tracker) setRecord(ctx context.Context, meta state.Meta, c Credential, r record) error {
	o := t.newest(c.key())
	switch old, _ := specOf[record](o); {
	case slices.Equal(old.Chain, r.Chain) && slices.Equal(old.Creations, r.Creations):
		return nil
	case len(r.Chain)+len(r.Creations) == 0:
		return t.replace(ctx, meta, c.key(), o, nil)
	}
	return t.replace(ctx, meta, c.key(), o, r)
}

// IsTainted reports whether a tainted credential created c.
func (t *Tracker) IsTainted(c Credential) bool {
	plan := t.Plan()
	return len(plan.Thefts) > 0 && t.recordOf(c).Chain.Tainted(plan) // Thefts lists the taints of CAs
}

// caller returns the credential of a remote operator, and its certificate. A caller on the local socket acts as this replica.
func (t *Tracker) caller(ctx context.Context) (Credential, *rpc.Peer) {
	if p, _ := rpc.PeerOf(ctx); p.ID.Kind == identity.Operator && p.Local == nil && !p.CA.IsZero() {
		return Operator(p.ID.Name), &p
	}
	return Replica(t.Members.Self.Region, t.Members.Self.Name), nil
}

// OfCaller returns the chain that a credential gets if the caller of an operator API creates it now. The caller passes on its own
// chain, and a remote operator also the CA of its certificate.
func (t *Tracker) OfCaller(ctx context.Context) Chain {
	caller, p := t.caller(ctx)
	chain := t.recordOf(caller).Chain
	if p != nil {
		return chain.with(Chain{linkOf(p.CA, t.Now())})
	}
	return chain
}

// CheckCreator refuses a caller whose own credential is tainted or suspended. Such a caller keeps its other
// permissions until it is revoked, because it may be the operator who is handling the incident.
func (t *Tracker) CheckCreator(ctx context.Context) error {
	p, _ := rpc.PeerOf(ctx)
	isRemote := p.Local == nil && !p.CA.IsZero()
	switch plan := t.Plan(); {
	case isRemote && (plan.IsTainted(p.CA) || t.OfCaller(ctx).Tainted(plan)):
		return fmt.Errorf("the certificate of operator %q is from a tainted CA of region %s, and cannot create credentials; use the local socket of a replica, or an operator of another region", p.ID.Name, p.Issuer)
	case t.OfCaller(ctx).Tainted(plan):
		return fmt.Errorf("replica %s joined with a token that a tainted credential created, and cannot create credentials; use another replica, and see federator check", t.Members.Self.Name)
	}
	caller, _ := t.caller(ctx)
	return t.Check(caller)
}

// Record records that the caller creates a credential. It must succeed before the credential is written. If
// renewed is set, the earlier creators stay on record, because their certificates for the same operator remain valid.
func (t *Tracker) Record(ctx context.Context, meta state.Meta, c Credential, renewed bool) error {
	return t.setCreators(ctx, meta, c, record{Chain: t.OfCaller(ctx), Creations: t.creationsOfCaller(ctx)}, renewed)
}

func (t *Tracker) setCreators(ctx context.Context, meta state.Meta, c Credential, r record, renewed bool) error {
	records := t.index().recordsOf(c)
	own, others := records[0], records[1:]
	if renewed {
		r = record{Chain: r.Chain.with(t.recordOf(c).Chain), Creations: union(r.Creations, t.recordOf(own).Creations)}
		others = nil
	}
	if own != c {
		if err := t.setRecord(ctx, meta, own, record{Creations: r.Creations}); err != nil {
			return err
		}
		r.Creations = nil
	}
	for _, other := range others {
		if err := t.setRecord(ctx, meta, other, record{}); err != nil {
			return err
		}
	}
	return t.setRecord(ctx, meta, c, r)
}

// Redeem passes the record of a join token on to the replica that uses it, before the replica is admitted. It returns the errors of
// [Tracker.Check] too. A nil result does not admit the replica: the caller then proposes [state.RedeemToken], which validates the
// token. token is the zero value if it no longer exists.
func (t *Tracker) Redeem(ctx context.Context, meta state.Meta, token state.Token, replica catalog.Replica) error {
	if token.ID != "" && token.Redeemed == nil && token.CreatedAt.Before(t.Plan().TaintedAt) {
		return ErrTainted // a taint revokes all unused tokens, whoever created them
	}
	if err := t.Check(Token(token.ID)); err != nil {
		return err
	}
	if token.ID == "" { // the token was just revoked, so RedeemToken will refuse the join
		return nil
	}
	if token.Redeemed != nil { // this is a retry, and the first attempt has recorded the chain
		return nil
	}
	return t.setRecord(ctx, meta, Replica(replica.Region, replica.Name), t.recordOf(Token(token.ID)))
}

// Exists reports whether a credential is known here.
func (t *Tracker) Exists(c Credential) (found bool) {
	switch kind, name := c.split(); kind {
	case typeToken:
		t.Region.Read(func(s *state.State) { _, found = s.Token(name) })
	case typeACME: // the keys are sealed in one region, so the record stands for the key
		found = len(t.recordOf(c).Chain) > 0 && !t.IsRevokedACMEKey(c)
	case typeMachine, typeOperator:
		name, _, _ = strings.Cut(name, "@")
		o := t.newest(catalog.ObjectKey{Kind: catalog.ObjectKind(kind), Name: name})
		found = o != nil && !o.Deleted
	case typeReplica:
		region, name := c.replica()
		found = slices.ContainsFunc(t.Members.Of(region), func(r catalog.Replica) bool { return r.Name == name })
	}
	return found
}

// Keep records that an operator approves a credential, so that neither a taint nor the deletion of its original creator affects it.
// The credential gets the caller's chain, as if the caller had created it, and so is never more trusted than the caller.
// If the caller holds the root key, the credential gets an empty chain, which no taint affects.
func (t *Tracker) Keep(ctx context.Context, meta state.Meta, c Credential, holdsRoot bool) error {
	const renewed = false // the earlier creators are dropped
	if holdsRoot {
		return t.setCreators(ctx, meta, c, record{}, renewed)
	}
	return t.Record(ctx, meta, c, renewed)
}

func (t *Tracker) objects(kind catalog.ObjectKind) []*catalog.Object {
	return slices.DeleteFunc(t.Members.Catalog.Objects(kind), func(o *catalog.Object) bool { return o.Deleted })
}

// tainted returns the existing credentials that a plan revokes.
func (t *Tracker) tainted(plan *rotation.Plan) (found []Credential) {
	if len(plan.Thefts) == 0 {
		return nil
	}
	for _, o := range t.objects(catalog.KindProvenance) {
		if r, _ := specOf[record](o); r.Chain.Tainted(plan) && t.Exists(Credential(o.Name)) {
			found = append(found, Credential(o.Name))
		}
	}
	slices.Sort(found)
	return found
}
