package provenance

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
)

// CheckPeer rejects calls from revoked operators, from removed replicas, and some from certificates of a tainted (stolen) CA. It
// implements [rpc.Access.Revoked], and runs for every call, so it also applies to connections that are already open.
func (t *Tracker) CheckPeer(p rpc.Peer, method string) error {
	if p.ID.Kind == identity.Operator {
		return t.checkOperator(p)
	}
	// A removed replica may still call its own region, because the responses tell it of the removal. That ends when another
	// replica registers under its name, for which it could then be mistaken.
	intraRegionCall := strings.HasPrefix(method, "/"+pb.Siblings_ServiceDesc.ServiceName+"/")
	if t.departed(p) && (!intraRegionCall || t.Region.Registered(p.ID.Name)) {
		return fmt.Errorf("replica %s was removed from region %s; to come back, it must join with an empty data directory and a new token", p.ID.Name, p.ID.Region)
	}
	if t.Plan().IsTainted(p.CA) {
		return t.checkUnderTaint(p, method)
	}
	return nil
}

func (t *Tracker) checkOperator(p rpc.Peer) error {
	unconfirmed := t.mayLackRevocation(p.Issuer, p.Issued) // first, because it may wait for the objects of another region
	key := catalog.ObjectKey{Kind: catalog.KindOperator, Name: p.ID.Name}
	stored := t.Members.Catalog.Object(key)
	role, exists := specOf[catalog.Operator](stored)
	const remedy = "an admin issues a new certificate with `federator operator create NAME --role ROLE --out DIR`"
	switch {
	case t.isRestoredAndAlone():
		return fmt.Errorf("region %s was restored, and no other region has told it yet whether operator %q was deleted since the backup; "+
			"use a replica's local socket until one answers", t.Members.Self.Region, p.ID.Name)
	case unconfirmed:
		return fmt.Errorf("the only replica of region %s has restarted, and no other region has told it yet whether operator %q was deleted; "+
			"use a replica's local socket until one answers, or issue a new certificate there", t.Members.Self.Region, p.ID.Name)
	case role.Grant != "" && role.Grant != p.Grant: // each creation of an operator picks a new Grant; release 0.2 stored none
		return fmt.Errorf("operator %q was deleted and created again, or got another role, after this certificate was issued; %s",
			p.ID.Name, remedy)
	case !exists, t.IsRevoked(stored), t.has(revocationKey(key, p.Grant)):
		return fmt.Errorf("operator %q has no role, because it was revoked; %s", p.ID.Name, remedy)
	case t.IsTainted(Operator(p.ID.Name)):
		return fmt.Errorf("operator %q is revoked, because a tainted credential created it; an admin creates it again with `federator operator create NAME --role ROLE --out DIR`", p.ID.Name)
	}
	return t.Check(Operator(p.ID.Name))
}

// checkUnderTaint restricts a replica whose CA is stolen but not yet revoked. The thief can sign a certificate for any replica
// name, but lacks the private key that is registered for that name in Raft.
func (t *Tracker) checkUnderTaint(p rpc.Peer, method string) error {
	if p.ID.Region != t.Members.Self.Region {
		if method == pb.Federation_AdmitReplica_FullMethodName || method == pb.Federation_RegisterRegion_FullMethodName {
			return fmt.Errorf("the CA of region %s is tainted, and its tokens admit no replica to other regions until it is replaced", p.ID.Region)
		}
		return nil
	}
	if keys := t.keysOf(p.ID.Name); len(keys) > 0 && !slices.Contains(keys, p.Key) {
		return fmt.Errorf("the CA of region %s is tainted, and key %s is not on record for replica %s", p.ID.Region, p.Key.Short(), p.ID.Name)
	}
	return nil
}

// keysOf returns the former keys and the current key of a replica of this region.
func (t *Tracker) keysOf(name string) (keys []identity.KeyID) {
	t.Region.Read(func(s *state.State) {
		if r := s.Replica(name); r != nil {
			keys = append(s.FormerKeys(name), identity.SPKIKeyID(r.PublicKey))
		}
	})
	return keys
}

// departure is a replicated object that lists the keys of the removed replicas of one name. Other regions cannot simply reject
// every replica that they have no record of, because the record of a new replica may not have reached them yet.
type departure struct {
	Keys []identity.KeyID `json:"keys"`
	// DiskID is that of the last replica. The object has no effect while that replica is registered.
	DiskID string `json:"diskID"`
}

// maxDepartedKeys limits the keys that are remembered for one name.
const maxDepartedKeys = 64

func departureKey(region, name string) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindDeparture, Name: region + "/" + name}
}

// RecordDeparture makes every region reject the certificates of a replica of this region, as soon as
// the replica is removed. It must be called before the removal.
func (t *Tracker) RecordDeparture(ctx context.Context, meta state.Meta, r catalog.Replica) error {
	key := departureKey(r.Region, r.Name)
	old := t.newest(key)
	d, _ := specOf[departure](old)
	replicaKeys := t.keysOf(r.Name)
	keys := append(slices.DeleteFunc(d.Keys, func(k identity.KeyID) bool { return slices.Contains(replicaKeys, k) }), replicaKeys...)
	return t.replace(ctx, meta, key, old, departure{Keys: keys[max(0, len(keys)-maxDepartedKeys):], DiskID: r.DiskID})
}

// departureTimeout is how long a removal may take. If the replica is still registered after that, the removal has failed.
const departureTimeout = time.Minute

// IsDeparting reports whether the removal of a registered replica of this region is in progress.
func (t *Tracker) IsDeparting(r catalog.Replica) bool {
	o := t.newest(departureKey(r.Region, r.Name))
	d, ok := specOf[departure](o)
	return ok && o.Version.Region == r.Region && d.DiskID == r.DiskID && t.Now().Sub(time.Unix(0, o.Version.HLC)) < departureTimeout
}

// departed reports whether the peer's own region has listed its key as removed, and the replica is indeed not registered.
func (t *Tracker) departed(p rpc.Peer) bool {
	o := t.Members.Catalog.Object(departureKey(p.ID.Region, p.ID.Name))
	d, ok := specOf[departure](o)
	if !ok || o.Version.Region != p.ID.Region || !slices.Contains(d.Keys, p.Key) {
		return false
	}
	return !slices.ContainsFunc(t.Members.Of(p.ID.Region), func(r catalog.Replica) bool {
		return r.Name == p.ID.Name && (r.DiskID == d.DiskID || identity.SPKIKeyID(r.PublicKey) == p.Key)
	})
}
