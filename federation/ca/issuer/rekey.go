package issuer

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"fmt"
	"time"

	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// rekeyTimeout limits one attempt, which waits for a leader.
const rekeyTimeout = 3 * time.Second

// followRekey replaces this replica's private key when the rotation plan raises the region's Rekey counter. It is safe to repeat
// after a crash: the next key is first written to disk, then registered in Raft, and only then used.
func (c *Issuer) followRekey(ctx context.Context) error {
	regionPlan := c.Plan().Region(c.Members.Self.Region)
	if regionPlan == nil || regionPlan.Rekey <= c.rekeyed.Load() {
		return nil
	}
	if progress, _ := c.Dir.Rekeyed(); progress.Round < regionPlan.Rekey {
		if err := c.rekey(ctx, progress, regionPlan.Rekey); err != nil {
			return fmt.Errorf("replace the key of this replica: %w", err)
		}
	}
	c.rekeyed.Store(regionPlan.Rekey)
	return nil
}

func (c *Issuer) rekey(ctx context.Context, progress datadir.Rekeyed, round uint64) error {
	old := c.Source.Signer()
	next, err := c.Source.NextKey()
	if err != nil {
		return err
	}
	// Record both keys, because replica.json may keep the old one. Recipient ties the record to this replica.
	progress.Keys = []identity.KeyID{identity.PublicKeyID(old.Public()), identity.PublicKeyID(next.Public())}
	progress.Recipient = c.Members.Self.Recipient
	if err := datadir.WriteJSON(c.Dir.RekeyedFile(), progress); err != nil {
		return err
	}
	// Continue even if this call fails: the key may have been registered anyway, and the old one could then get no certificate.
	registerErr := c.registerKey(ctx, old, next)
	chain, err := c.certifyKey(ctx, next)
	if err == nil {
		_, err = c.Verifier.VerifyTrust(chain)
	}
	if err == nil {
		err = c.Source.Replace(chain)
	}
	if err != nil {
		return cmp.Or(registerErr, err)
	}
	c.Log.Info("this replica has a new key", "key", progress.Keys[1].Short())
	progress.Round = round
	return datadir.WriteJSON(c.Dir.RekeyedFile(), progress)
}

func (c *Issuer) registerKey(ctx context.Context, old, next crypto.Signer) error {
	spki, err := identity.MarshalPublic(next.Public())
	if err != nil {
		return err
	}
	if self := c.Region.Self(); self != nil && bytes.Equal(self.PublicKey, spki) {
		return nil // already registered
	}
	proof, err := identity.NextKey.Sign(spki, old)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, rekeyTimeout)
	defer cancel()
	return c.Region.Write(ctx, &state.ReplaceKey{Name: c.Members.Self.Name, PublicKey: spki, Proof: proof})
}

func (c *Issuer) certifyKey(ctx context.Context, key crypto.Signer) ([][]byte, error) {
	request, err := identity.NewRequest(key, c.Renewer.ID, c.Renewer.DNSNames, c.Renewer.IPs)
	if err != nil {
		return nil, err
	}
	if _, signs := c.Signer(); signs {
		return c.SignEnrolled(request)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*rekeyTimeout)
	defer cancel()
	return c.renewElsewhere(ctx, key, request)
}
