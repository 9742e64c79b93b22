package rotator

import (
	"context"

	"github.com/federator/federator/federation/internal/ca/keystore"
	"github.com/federator/federator/federation/internal/ca/rotation"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/spiffe/jwtsvid"
)

// reconcileJWTKeys creates the JWT key that the plan requires, and drops the keys that the plan has removed.
func (r *Rotator) reconcileJWTKeys(ctx context.Context, plan *rotation.Plan) error {
	history := plan.JWTOf(r.Members.Self.Region)
	signers, held, generation := r.Keystore.JWT()
	if history == nil || held.Key == nil || generation != r.secret(keystore.SecretIntermediate).Generation {
		return nil
	}
	next, offered := held, false
	next.JWT = nil
	for i, signer := range signers {
		k := history.Key(identity.SPKIKeyID(signer.Public))
		// The newest key stays while the plan does not list it yet. Its round may be ahead, if a new leader has an older plan.
		awaitsPublication := k == nil && i == len(signers)-1 && held.JWTRound >= history.Round
		offered = awaitsPublication
		if awaitsPublication || k != nil && k.Phase != rotation.Removed {
			next.JWT = append(next.JWT, held.JWT[i])
		}
	}
	if history.Round != 0 && history.Pending() == nil && !offered {
		key, err := jwtsvid.NewKey()
		if err != nil {
			return err
		}
		next.JWT, next.JWTRound = append(next.JWT, key), history.Round
	} else if len(next.JWT) == len(held.JWT) {
		return nil
	}
	write, err := next.Write(keystore.SecretIntermediate, generation, r.holders())
	if err != nil {
		return err
	}
	return r.putSecrets(ctx, write)
}

// heldJWT returns nil while the newest secret is not unsealed here, because a key that is missing from a
// report is treated as lost.
func (r *Rotator) heldJWT() *rotation.HeldJWT {
	signers, held, generation := r.Keystore.JWT()
	if generation != r.secret(keystore.SecretIntermediate).Generation {
		return nil
	}
	report := &rotation.HeldJWT{Round: held.JWTRound}
	for _, signer := range signers {
		report.Keys = append(report.Keys, signer.Public)
	}
	return report
}
