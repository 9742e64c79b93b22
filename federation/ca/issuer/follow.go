package issuer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
)

// handshakeGrace is how long a replaced certificate may still be in use in a handshake.
const handshakeGrace = 2 * time.Second

// Signer returns the region's CA, and whether this replica can sign with it. It cannot if it lacks the key, or if the trust list
// names only other CAs for the region, as after a rotation that this replica missed.
func (c *Issuer) Signer() (*identity.Intermediate, bool) {
	ca, ok := c.Keystore.Signer()
	if !ok {
		return nil, false
	}
	list := c.Verifier.List()
	return ca.LimitWorkloads(c.Plan().Policy.WorkloadLimit()), list.Lists(ca.KeyID()) || !list.ListsRegion(ca.Region, ca.Epoch)
}

// FollowPlan updates this replica's signing CA, certificate and key to match the rotation plan.
func (c *Issuer) FollowPlan(ctx context.Context) error {
	signerErr := c.chooseSigner()
	oldChain := c.ownChain()
	var leafErr error
	if c.leafHasOldIssuer() {
		leafErr = c.Renewer.RenewNow(ctx)
	}
	keyErr := c.followRekey(ctx)
	// Record the previous CA as in use for a little longer, so that the rotation does not remove it during a handshake.
	if c.ownChain() != oldChain {
		c.Ledger.Merge(rotation.Holder{Kind: rotation.Replicas, Chain: oldChain, Until: c.Clock.Now().Add(handshakeGrace)})
	}
	return errors.Join(signerErr, leafErr, keyErr)
}

// plannedCA returns the region's active CA if it is valid now, and is in a trust list that its own root has signed; else nil.
func (c *Issuer) plannedCA() *rotation.Key {
	active := c.Plan().Region(c.Members.Self.Region).Active()
	if active == nil || active.Issuer != c.Verifier.Signer() || !c.Verifier.List().Lists(active.ID) {
		return nil
	}
	root, now := c.Plan().Root.Key(active.Issuer), c.Clock.Now()
	if now.After(active.NotAfter) || active.NotValidYet(now) || (root != nil && root.NotValidYet(now)) {
		return nil
	}
	return active
}

// chooseSigner switches to the plan's active CA, if this replica has its key and is not using that certificate already.
func (c *Issuer) chooseSigner() error {
	current, ok := c.Keystore.Signer()
	if !ok {
		return nil
	}
	storedCA, _, _ := c.Keystore.CA(keystore.SecretIntermediate)
	active := c.plannedCA()
	if active == nil { // the plan has no usable CA, for example because it expired while the region was stopped
		return c.renewLocally(current, storedCA)
	}
	root := c.Plan().Root.Key(active.Issuer)
	inUse := root != nil && bytes.Equal(active.Certificate, current.Certificate.Raw) && bytes.Equal(root.Certificate, current.Root.Raw)
	if root == nil || inUse {
		return nil
	}
	if key := storedCA.KeyFor(active.ID); key != nil {
		return c.use(active.Certificate, root.Certificate, key)
	}
	return nil
}

func (c *Issuer) use(certificate, root, key []byte) error {
	ca, err := identity.OpenIntermediate(certificate, root, key)
	if err == nil {
		err = ca.Test(c.Clock.Now())
	}
	if err != nil {
		return fmt.Errorf("the new certificate of the region's CA: %w", err)
	}
	c.Keystore.Use(ca)
	c.Log.Info("signing with a new certificate of the region's CA", "key", ca.KeyID().Short(), "root", identity.CertKeyID(ca.Root).Short(), "notAfter", ca.Certificate.NotAfter)
	return nil
}

// renewLocally lets a voter of the authority region renew a CA, and a root, that expired while the
// region was stopped, or that a wrong clock dated in the future. Without that the voters would refuse
// each other and elect no leader. The leader then renews them for everybody.
func (c *Issuer) renewLocally(ca *identity.Intermediate, storedCA keystore.CA) (err error) {
	root, holdsRoot := c.Keystore.Root()
	now, lifetimes := c.Clock.Now(), c.Plan().Policy.Lifetimes()
	// A start date in the future counts only if this machine's own clock can be trusted.
	notValidYet := (now.Before(ca.Certificate.NotBefore) || now.Before(ca.Root.NotBefore)) && c.Clock.Err() == nil
	usable := now.Before(ca.Certificate.NotAfter) && !notValidYet
	if !holdsRoot || usable {
		return nil
	}
	// A root that was not stolen must never certify a stolen CA.
	if c.Plan().IsTainted(ca.KeyID()) && !c.Plan().IsTainted(root.KeyID()) {
		return nil
	}
	if left := root.Certificate.NotAfter.Sub(now); left < lifetimes.Intermediate || now.Before(root.Certificate.NotBefore) {
		if root, err = root.Prolong(max(lifetimes.Root, left), now); err != nil {
			return err
		}
		c.Verifier.Prolong(root)
	}
	cert, err := root.Recertify(ca.Certificate, max(lifetimes.Intermediate, ca.Certificate.NotAfter.Sub(now)), now)
	if err != nil {
		return err
	}
	return c.use(cert.Raw, root.Certificate.Raw, storedCA.KeyFor(ca.KeyID()))
}

// leafHasOldIssuer reports whether a renewal would move this replica's chain (leaf, CA, root) to another CA or root certificate.
// A replica that signs for itself compares with its own signer, and any other with the plan's active CA.
func (c *Issuer) leafHasOldIssuer() bool {
	active, chain := c.plannedCA(), c.Source.Chain()
	if active == nil || chain == nil {
		return false
	}
	if ca, ok := c.Signer(); ok {
		return !bytes.Equal(chain[1], ca.Certificate.Raw) || !bytes.Equal(chain[2], ca.Root.Raw)
	}
	return !bytes.Equal(chain[1], active.Certificate) && !c.IsRevoked()
}

func chainOf(ca *identity.Intermediate) rotation.Chain {
	return rotation.Chain{CA: ca.KeyID(), Root: identity.CertKeyID(ca.Root)}
}

func (c *Issuer) ownChain() rotation.Chain { return c.issuersOf(c.Source.Chain()) }

// issuersOf returns the IDs of the CA and the root of a DER chain, or the zero value if the chain cannot be parsed.
func (c *Issuer) issuersOf(chain [][]byte) rotation.Chain {
	if len(chain) != 3 {
		return rotation.Chain{}
	}
	if ca, ok := c.Keystore.Signer(); ok && bytes.Equal(chain[1], ca.Certificate.Raw) {
		return chainOf(ca)
	}
	certs, err := identity.ParseCertificates(chain[1:])
	if err != nil {
		return rotation.Chain{}
	}
	return rotation.Chain{CA: identity.CertKeyID(certs[0]), Root: identity.CertKeyID(certs[1])}
}

// Ack returns this replica's progress in the rotation plan. The caller must read the ledger afterwards, so that it includes every
// certificate that was issued with an older trust list.
func (c *Issuer) Ack() rotation.Ack {
	c.learning.Lock() // wait until the acknowledged trust list is on disk
	defer c.learning.Unlock()
	ack := rotation.Ack{
		Replica: c.Members.Self.Name, Sequence: c.Verifier.List().Sequence, Keyring: c.Keystore.Keyring().Version, Rekey: c.rekeyed.Load(),
		Uses: []rotation.Chain{c.ownChain()}, Leaf: c.LeafLifetime, Plan: c.Plan().Version,
		Authority: c.Members.Authority(),
	}
	if ca, ok := c.Signer(); ok && chainOf(ca) != ack.Uses[0] {
		ack.Uses = append(ack.Uses, chainOf(ca))
	}
	return ack
}

// RecordIssued records a certificate before it is sent. The entry notes the current trust list, so the caller must read the
// client's trust bundle afterwards. Otherwise a rotation could assume that the client has a root that it never got.
func (c *Issuer) RecordIssued(kind rotation.Kind, name string, chain [][]byte) {
	if len(chain) == 0 {
		return
	}
	if leaf, err := identity.ParseCertificate(chain[0]); err == nil { // the receiver rejects a certificate that cannot be parsed
		c.Ledger.Note(rotation.Holder{Kind: kind, Chain: c.issuersOf(chain), Until: leaf.NotAfter, Names: []string{name}}, c.Verifier)
	}
}
