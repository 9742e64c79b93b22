package rotator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// Lead returns the task that a region's leader runs at each [Tick].
func (r *Rotator) Lead() func(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leadsSince = time.Now()
	return r.paced(func(ctx context.Context) error {
		r.Certs.LearnAgreed() // applies the trust list from the local Raft state
		plan := r.Certs.Plan()
		return errors.Join(r.yieldAuthority(ctx), r.acceptAuthority(ctx, plan), r.reconcileCA(ctx, plan), r.reconcileJWTKeys(ctx, plan),
			r.revokeTokens(ctx, plan), r.dropSpares(ctx, plan), r.report(ctx), r.decide(ctx))
	})
}

// reconcileCA writes the region's signing CA to Raft, and creates the next key when the plan requires one.
//
// It waits until this replica signs with the plan's active CA and has unsealed the newest secret, because it would otherwise
// write outdated keys. history.Round identifies the rotation in progress, or is 0. Each round gets a new key.
func (r *Rotator) reconcileCA(ctx context.Context, plan *rotation.Plan) error {
	history := plan.Region(r.Members.Self.Region)
	stored, generation, _ := r.Keystore.CA(keystore.SecretIntermediate)
	signer, ok := r.Keystore.Signer()
	signsWithActiveCA := ok && history != nil && bytes.Equal(signer.Certificate.Raw, history.Active().Certificate)
	if !signsWithActiveCA || generation != r.secret(keystore.SecretIntermediate).Generation {
		return nil
	}
	updated := stored
	updated.Certificate, updated.Root = signer.Certificate.Raw, signer.Root.Raw
	updated.Key = stored.KeyFor(signer.KeyID())
	if updated.Key == nil {
		return nil // the secret has just changed
	}
	if slices.ContainsFunc(history.In(rotation.Active, rotation.Old, rotation.Removed), isKey(stored.Next)) {
		updated.Next, updated.Round = nil, 0 // that key is no longer pending
	}
	needsNextKey := history.Round != 0 && history.Pending() == nil && updated.Round < history.Round
	if needsNextKey {
		key, err := identity.NewKey()
		if err == nil {
			updated.Next, err = identity.MarshalKey(key)
		}
		if err = cmp.Or(err, r.preventDowngrade(ctx)); err != nil {
			return err
		}
		updated.Round = history.Round
	}
	if reflect.DeepEqual(updated, stored) {
		return nil
	}
	// Holders lists the replicas that could ever unseal the CA. Keep only those that are still members.
	updated.Holders = nil
	for _, replica := range r.Region.Replicas() {
		if r.CouldOpen(*replica) {
			updated.Holders = append(updated.Holders, replica.Recipient)
		}
	}
	write, err := updated.Write(keystore.SecretIntermediate, generation, r.caRecipients())
	if err != nil {
		return err
	}
	return r.putSecrets(ctx, write)
}

// isKey returns a function that matches the public key of a private key.
func isKey(private []byte) func(*rotation.Key) bool {
	var id identity.KeyID
	if key, err := identity.ParseKey(private); err == nil {
		id = identity.PublicKeyID(key.Public())
	}
	return func(k *rotation.Key) bool { return k.ID == id }
}

func (r *Rotator) putSecrets(ctx context.Context, writes ...state.SecretWrite) error {
	if len(writes) == 0 {
		return nil
	}
	if err := r.Region.Write(ctx, &state.PutSecrets{Secrets: writes}); err != nil {
		return err
	}
	return r.Keystore.Refresh(r.Region.Secrets())
}

// revokeTokens revokes the unused tokens from before a taint. An intruder may have created them, and they pin
// a root that certifies the stolen CA.
func (r *Rotator) revokeTokens(ctx context.Context, plan *rotation.Plan) error {
	if plan.TaintedAt.IsZero() {
		return nil
	}
	var tokens []state.Token
	r.Region.Read(func(s *state.State) { tokens = s.Tokens() })
	for _, t := range tokens {
		if t.Redeemed == nil && t.CreatedAt.Before(plan.TaintedAt) && r.Certs.Clock.Now().Before(t.Expires) {
			if err := r.Region.Write(ctx, &state.RevokeToken{ID: t.ID}); err != nil {
				return err
			}
		}
	}
	return nil
}

// yieldAuthority gives up the registry and the root after another region has become the authority region. After a
// handover it keeps them until the successor has ended it.
func (r *Rotator) yieldAuthority(ctx context.Context) error {
	r.deciding.Lock() // or a takeover by this region could store a new root between the decision and the deletion
	defer r.deciding.Unlock()
	self, about, plan := r.Members.Self.Region, r.Region.About(), r.Certs.Plan()
	switch {
	case plan.Version == 0 || plan.Authority == self || !about.Authority: // version 0: no plan yet
		return nil
	case plan.HandsOverFrom(self) && about.Successor == "":
		return r.freezeAgain(ctx, plan.Authority)
	case plan.HandsOverFrom(self):
		return nil
	case about.Successor == plan.Authority:
		r.Log.Info("the authority role is handed over", "authority", plan.Authority)
	default:
		r.Log.Warn("another region has taken over the authority", "authority", plan.Authority)
	}
	move := &state.MoveAuthority{To: plan.Authority}
	for _, name := range []string{keystore.SecretRoot, keystore.SecretLineage} {
		move.Secrets.Secrets = append(move.Secrets.Secrets, state.SecretWrite{Name: name, Expect: r.secret(name).Generation, Delete: true})
	}
	return r.Region.Write(ctx, move)
}
