package provenance

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
)

const (
	// orphanRetention is how long a provenance object is kept without its credential. The object is written before the credential,
	// so deleting it at once could hit a credential that is being created.
	orphanRetention = brief.Day
	// departureRetention is longer than the certificate of a replica can live.
	departureRetention = 31 * brief.Day
	// tidyEvery is how often the objects are examined while no taint is recent.
	tidyEvery = 30 * time.Second
	// revocationReason is in the audit trail.
	revocationReason = "a tainted credential created it"
)

// Revoker deletes the tainted credentials of its region, and the objects that are no longer needed. Tokens
// and operators are rejected from the moment a replica learns of the taint. Deleting them makes that
// permanent, and makes older releases reject them too.
//
// A credential is a token, an operator or a replica. Its provenance object holds a chain: the CAs of the operators who created
// it, directly or through other credentials. The credential is tainted if one of those CAs has been declared stolen.
type Revoker struct {
	*Tracker
	// Alive reports whether a replica of this region answers, and Synced whether the state of another region is current here.
	Alive, Synced func(name string) bool
	RevokeKey     func(ctx context.Context, replica catalog.Replica, actor, origin string) error
	CouldOpenCA   func(catalog.Replica) bool
	ChangeCA      func(ctx context.Context, change *pb.ChangeCARequest, actor, origin string) (*pb.ChangeCAResponse, error)
	Log           *slog.Logger

	lastRun time.Time
}

// Reconcile performs the pending revocations and cleanups. Every replica calls it, and one replica of each region acts.
func (r *Revoker) Reconcile(ctx context.Context) error {
	plan := r.Plan()
	if time.Since(r.lastRun) < tidyEvery && !r.recentlyTainted(plan) {
		return nil
	}
	if !r.Region.IsCurrent() || !r.acts() {
		return nil
	}
	r.lastRun = time.Now()
	errs := r.deleteRevoked(ctx)
	for _, o := range r.objects(catalog.KindProvenance) {
		errs = append(errs, r.reconcile(ctx, plan, o))
	}
	for _, o := range r.objects(catalog.KindDeparture) {
		if r.maintains(o.Version.Region) && r.age(o) > departureRetention {
			errs = append(errs, r.replace(ctx, r.Region.Meta(), o.ObjectKey, o, nil)) // a nil spec deletes the object
		}
	}
	// After a conflict the next run reads the newer version.
	return errors.Join(slices.DeleteFunc(errs, func(err error) bool { return errors.Is(err, state.ErrConflict) })...)
}

func (r *Revoker) age(o *catalog.Object) time.Duration {
	return r.Now().Sub(time.Unix(0, o.Version.HLC))
}

// maintains reports whether the local region is responsible for a region's objects. Each region maintains its own, and the
// authority region also those of regions that are not members.
func (r *Revoker) maintains(region string) bool {
	self := r.Members.Self.Region
	return region == self || self == r.Members.Authority() && !slices.Contains(r.Members.Regions(), region)
}

// reconcile takes the next step for one provenance object. It revokes a tainted credential, or deletes an orphaned object.
func (r *Revoker) reconcile(ctx context.Context, plan *rotation.Plan, o *catalog.Object) error {
	c := Credential(o.Name)
	self := r.Members.Self.Region
	rec, _ := specOf[record](o)
	region, name := c.replica() // both are empty unless the credential is a replica
	isReplica := region != ""
	isLocalReplica := region == self
	writtenHere := o.Version.Region == self
	switch tainted := rec.Chain.Tainted(plan); {
	case isLocalReplica && !writtenHere && r.Exists(c):
		// A local replica joined through another region. Rewrite its chain here, so that it survives that region's removal.
		return r.replace(ctx, r.Region.Meta(), o.ObjectKey, o, record{Chain: rec.Chain, Creations: rec.Creations})
	case !r.maintains(o.Version.Region):
		return nil
	case strings.HasPrefix(o.Name, revokedOperators) && (r.age(o) < catalog.TombstoneLifetime || len(r.latestCreations(c)) > 0):
		return nil // it decides which of the operator's creations are suspended, also of those that arrive late
	case isLocalReplica && writtenHere && tainted && (rec.Evicted != nil || r.Exists(c)):
		return r.evict(ctx, o, rec, name) // a tainted local replica is still registered, or its eviction is unfinished
	case !isReplica && tainted && r.Exists(c):
		return r.revoke(ctx, c)
	case r.age(o) > orphanRetention && !r.Exists(c):
		// Delete the orphan, unless it is for a replica of a member region whose state is behind here. That replica may still exist.
		if !isReplica || isLocalReplica || r.Synced(region) || !slices.Contains(r.Members.Regions(), region) {
			return r.replace(ctx, r.Region.Meta(), o.ObjectKey, o, nil)
		}
	}
	return nil
}

// revoke deletes a token or an operator, or revokes an ACME key.
func (r *Revoker) revoke(ctx context.Context, c Credential) error {
	kind, name := c.split()
	if kind == typeToken {
		return r.audited(ctx, c, name, func() error { return r.Region.Write(ctx, &state.RevokeToken{ID: name}) })
	}
	if kind == typeACME {
		return r.audited(ctx, c, name, func() error { return r.RevokeACMEKey(ctx, r.Region.Meta(), c) })
	}
	key := catalog.ObjectKey{Kind: catalog.ObjectKind(kind), Name: name}
	o := r.newest(key)
	if o == nil || o.Deleted || !r.IsTainted(c) { // the credential was just deleted, recreated or kept
		return nil
	}
	return r.audited(ctx, c, fmt.Sprint(o.Version), func() error {
		if err := r.Revoke(ctx, r.Region.Meta(), o); err != nil {
			return err
		}
		return r.replace(ctx, r.Region.Meta(), key, o, nil)
	})
}

// audited writes the audit entry of a revocation, and then calls remove. The entry comes first, because no
// later run looks at a credential that is gone, and a removal that timed out may still be committed.
//
// instance distinguishes credentials of the same name. It is part of the command's ID, so a retry adds no second entry.
func (r *Revoker) audited(ctx context.Context, c Credential, instance string, remove func() error) error {
	meta := r.Region.Meta()
	id := sha256.Sum256(fmt.Appendln(nil, revokeAction, c, instance))
	meta.ID = hex.EncodeToString(id[:16])
	entry := &state.Audit{Action: revokeAction, Target: string(c), Detail: revocationReason}
	if _, err := r.Region.Propose(ctx, meta, entry); err != nil {
		return fmt.Errorf("audit the revocation of %s: %w", c, err)
	}
	if err := remove(); err != nil {
		return fmt.Errorf("revoke %s: %w", c, err)
	}
	r.Log.Warn("revoked a credential, because "+revocationReason, "credential", c)
	return nil
}

// evict removes a tainted replica over several runs, like "federator leave --compromised". It notes the eviction in the object o,
// revokes and unregisters the replica, waits until Raft has dropped it, and then replaces the keys that it knew.
func (r *Revoker) evict(ctx context.Context, o *catalog.Object, rec record, name string) error {
	var replica *catalog.Replica
	r.Region.Read(func(s *state.State) { replica = s.Replica(name) })
	servers := r.Region.Servers()
	raftIndex := slices.IndexFunc(servers, func(s state.Server) bool { return catalog.ReplicaName(s.ID) == name })
	isVoter := raftIndex >= 0 && servers[raftIndex].Voter
	switch {
	case replica == nil && rec.Evicted == nil: // it was removed by other means
		return nil
	case replica == nil && raftIndex >= 0: // wait, because a member of Raft would receive the new keys too
		return nil
	case replica == nil: // the replica is fully removed, and only its keys remain to be replaced
		return r.replaceKeys(ctx, o, *rec.Evicted)
	case name == r.Members.Self.Name, isVoter && !hasQuorum(servers, r.dependable):
		return nil // a replica can neither remove itself nor risk the quorum; check asks the operator to act
	}
	evicted := eviction{JoinedAt: replica.JoinedAt, HeldCA: isVoter || r.CouldOpenCA(*replica)}
	if rec.Evicted == nil || evicted.HeldCA && !rec.Evicted.HeldCA { // record the eviction, or that the replica has since held the CA
		rec.Evicted = &evicted
		if err := r.replace(ctx, r.Region.Meta(), o.ObjectKey, o, rec); err != nil {
			return err
		}
	}
	return r.audited(ctx, Credential(o.Name), replica.DiskID, func() error {
		if err := r.RevokeKey(ctx, *replica, r.Region.Meta().Actor, ""); err != nil {
			return err
		}
		return r.Region.Write(ctx, &state.RemoveReplica{Name: name, DiskID: replica.DiskID, Reason: revocationReason})
	})
}

// replaceKeys replaces the secrets that an evicted replica could open, and then forgets the replica.
func (r *Revoker) replaceKeys(ctx context.Context, o *catalog.Object, e eviction) error {
	if current := r.newest(o.ObjectKey); current == nil || current.Version != o.Version { // the catalog is behind
		return nil
	}
	change := &pb.ChangeCARequest{Action: "rotate", Level: string(rotation.Gossip)}
	if e.HeldCA {
		since := durationpb.New(max(r.Now().Sub(e.JoinedAt), time.Second))
		change = &pb.ChangeCARequest{Action: "taint", Level: string(rotation.Intermediate), Region: r.Members.Self.Region, Since: since}
	}
	// Always request a taint. Skip a rotation of the gossip key if one is pending, because its --without list would be lost.
	if e.HeldCA || !r.Plan().GossipWanted {
		if _, err := r.ChangeCA(ctx, change, r.Region.Meta().Actor, "the removal of "+o.Name); err != nil {
			return fmt.Errorf("replace the keys that %s knew: %w", o.Name, err)
		}
	}
	return r.replace(ctx, r.Region.Meta(), o.ObjectKey, o, nil)
}

// dependable reports whether a replica of this region answers and is not tainted.
func (r *Revoker) dependable(name string) bool {
	self := r.Members.Self
	return (name == self.Name || r.Alive(name)) && r.Region.Registered(name) && !r.IsTainted(Replica(self.Region, name))
}

// acts reports whether this replica revokes for its region.
func (r *Revoker) acts() bool {
	leader, _ := r.Region.Leader()
	return actor(r.Region.Servers(), leader, r.dependable) == r.Members.Self.Name
}

// actor picks the replica that revokes. That is the leader unless it is tainted: a replica loses its
// connections when its key is revoked, and could not finish its own removal.
func actor(servers []state.Server, leaderID string, dependable func(name string) bool) string {
	leader := catalog.ReplicaName(leaderID)
	var candidates []string
	for _, s := range servers {
		if name := catalog.ReplicaName(s.ID); s.Voter && dependable(name) {
			candidates = append(candidates, name)
		}
	}
	if len(candidates) == 0 || slices.Contains(candidates, leader) {
		return leader
	}
	return slices.Min(candidates)
}

// hasQuorum reports whether the dependable voters are a majority. Revoking a voter's key without
// one could leave the region unable to remove that voter, or to commit anything else.
func hasQuorum(servers []state.Server, dependable func(name string) bool) bool {
	voters, staying := 0, 0
	for _, s := range servers {
		if !s.Voter {
			continue
		}
		voters++
		if dependable(catalog.ReplicaName(s.ID)) {
			staying++
		}
	}
	return staying > voters/2
}
