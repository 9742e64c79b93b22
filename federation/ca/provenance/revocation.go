package provenance

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// An operator's role and a machine token are last-writer-wins objects, so their deletion alone revokes nothing for certain. A region
// that is cut off may renew the operator or redeem the token, and that write can outrank the deletion when the regions meet again.
//
// A revocation is therefore an object of its own, named after what it revokes: the token's ID, or the role's grant. Both are random,
// and are never used again. Its existence is the revocation, in any version and even as a tombstone, so there is nothing for a later
// write to win. A renewal keeps the grant, so the certificates that the other side has issued meanwhile end too. An operator that is
// created again gets a new grant, which no earlier revocation names. The local socket needs no role, so no revocation locks out the
// last admin.
//
// An ACME key is a sealed secret of one region, which a backup or a copy of a disk brings back. Its revocation names the secret's hash.
//
// The object has the kind of provenance. Like the role, it then counts only if a trusted region has written it. It becomes a tombstone
// like every orphan, and that expires, so the revoking region also deletes what has come back; see [Revoker.deleteRevoked].

// Revoke writes the revocation of a role or a machine token. Call it before the credential is deleted.
func (t *Tracker) Revoke(ctx context.Context, meta state.Meta, credential *catalog.Object) error {
	if err := t.Region.CatchUp(ctx); err != nil || t.IsRevoked(credential) {
		return err
	}
	revocation := Credential(RevocationKey(credential).Name)
	if credential.Kind == catalog.KindOperator {
		known := t.latestCreations(revocation)
		if caller, _ := t.caller(ctx); caller == Operator(credential.Name) { // if it changes its own role, this call creates the new one
			self := t.Members.Self.Region
			known[self] = max(known[self], t.Now().UnixNano()) + int64(ownDeletionWithin)
		}
		if err := t.replace(ctx, meta, (revocation + "/" + Credential(rand.Text())).key(), nil, record{Known: known}); err != nil {
			return err
		}
	}
	return t.replace(ctx, meta, revocation.key(), nil, struct{}{})
}

// RevokeACMEKey writes the revocation of an [ACMEKey]. Call it before the key is deleted.
func (t *Tracker) RevokeACMEKey(ctx context.Context, meta state.Meta, key Credential) error {
	return t.replace(ctx, meta, ("revoked/" + key).key(), nil, struct{}{})
}

// IsRevokedACMEKey reports whether an [ACMEKey] was revoked. It accepts a nil receiver.
func (t *Tracker) IsRevokedACMEKey(key Credential) bool {
	return t != nil && t.has(("revoked/" + key).key())
}

// RevocationKey returns the key of the object that revokes a role or a machine token.
func RevocationKey(credential *catalog.Object) catalog.ObjectKey {
	role, _ := specOf[catalog.Operator](credential) // a token has no grant
	return revocationKey(credential.ObjectKey, role.Grant)
}

func revocationKey(credential catalog.ObjectKey, grant string) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindProvenance, Name: "revoked/" + credential.String() + "/" + grant}
}

// IsRevocation reports whether an object is a revocation.
func IsRevocation(key catalog.ObjectKey) bool {
	return key.Kind == catalog.KindProvenance && strings.HasPrefix(key.Name, "revoked/")
}

// IsRevoked reports whether a role or a machine token was revoked, although the object exists. It accepts a nil receiver.
func (t *Tracker) IsRevoked(credential *catalog.Object) bool {
	return t != nil && credential != nil && t.has(RevocationKey(credential))
}

func (t *Tracker) has(key catalog.ObjectKey) bool {
	o := t.newest(key)
	return o != nil
}

// ownDeletionWithin leaves the deletion to the command that has revoked, so that the audit trail names its operator.
const ownDeletionWithin = 10 * time.Second

// deleteRevoked deletes the roles and machine tokens that this region has revoked, and a concurrent write has brought back.
func (r *Revoker) deleteRevoked(ctx context.Context) (errs []error) {
	for _, o := range slices.Concat(r.objects(catalog.KindOperator), r.objects(typeMachine)) {
		revocation := r.newest(RevocationKey(o))
		if revocation != nil && r.maintains(revocation.Version.Region) && r.age(revocation).Abs() > ownDeletionWithin {
			errs = append(errs, r.replace(ctx, r.Region.Meta(), o.ObjectKey, o, nil))
		}
	}
	return errs
}
