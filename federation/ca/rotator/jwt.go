package rotator

import (
	"context"

	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
)

// reconcileJWTKeys runs on a region's leader. It creates the JWT signing key that the rotation plan asks for, and drops the keys
// that the plan has removed. The keys are stored in the secret of the region's CA.
func (r *Rotator) reconcileJWTKeys(ctx context.Context, plan *rotation.Plan) error {
	history := plan.JWTOf(r.Members.Self.Region)
	signers, stored, generation := r.Keystore.JWT()
	if history == nil || stored.Key == nil || generation != r.secret(keystore.SecretIntermediate).Generation {
		return nil // the plan has no JWT keys for this region, or the newest secret is not unsealed here
	}
	hasUnpublishedKey := false
	next := stored
	next.JWT = nil
	for i, signer := range signers {
		k := history.Key(identity.SPKIKeyID(signer.Public))
		// Keep the newest key while the plan does not list it yet, unless it was made for an earlier rotation (round). Its round
		// can also be later than the plan's, if this replica has just become the leader and has an older plan.
		hasUnpublishedKey = k == nil && i == len(signers)-1 && stored.JWTRound >= history.Round
		inPlan := k != nil && k.Phase != rotation.Removed
		if hasUnpublishedKey || inPlan {
			next.JWT = append(next.JWT, stored.JWT[i])
		}
	}
	if history.Round != 0 && history.Pending() == nil && !hasUnpublishedKey { // a rotation has begun, and needs a key
		key, err := r.NewJWTKey()
		if err != nil {
			return err
		}
		next.JWT, next.JWTRound = append(next.JWT, key), history.Round
	} else if len(next.JWT) == len(stored.JWT) { // no key was added or dropped
		return nil
	}
	write, err := next.Write(keystore.SecretIntermediate, generation, r.caRecipients())
	if err != nil {
		return err
	}
	return r.putSecrets(ctx, write)
}

// heldJWT returns the region's public JWT keys for its report to the authority region. It returns nil while the newest secret is
// not unsealed here, because a key that is missing from a report is treated as lost.
func (r *Rotator) heldJWT() *rotation.HeldJWT {
	signers, stored, generation := r.Keystore.JWT()
	if generation != r.secret(keystore.SecretIntermediate).Generation {
		return nil
	}
	report := &rotation.HeldJWT{Round: stored.JWTRound}
	for _, signer := range signers {
		report.Keys = append(report.Keys, signer.Public)
	}
	return report
}
