package rotator

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// draft is the next version of the rotation plan while the leader edits it, with the keys and certificates that its steps need.
type draft struct {
	plan       *rotation.Plan
	now        time.Time
	root       *identity.Root
	rootSecret keystore.CA         // the plaintext of keystore.SecretRoot
	spares     []state.SecretWrite // the sealed keys of new spare roots
}

// execute creates the keys and certificates for a step, and applies it. report is from the step's region, if it has one.
func (d *draft) execute(s *rotation.Step, report *rotation.Report) (err error) {
	switch isRegionCA := s.Level == rotation.Intermediate; {
	case s.Level == rotation.JWT: // the region has made the key, and it needs no certificate
	case isRegionCA && (s.Action == rotation.Prepare || s.Action == rotation.Certify || s.Action == rotation.Revive):
		var cert *x509.Certificate
		if cert, err = d.certify(s, report); err == nil {
			s.Key = rotation.KeyOf(cert, d.root.KeyID())
		}
	case s.Action == rotation.Prepare: // a new root or spare root
		err = d.newRoot(s)
	case s.Action == rotation.Certify: // a new certificate for the active root
		if d.root, err = d.root.Prolong(s.Lifetime, d.now); err == nil {
			s.Key = rotation.KeyOf(d.root.Certificate, d.root.KeyID())
			d.rootSecret.Certificate = d.root.Certificate.Raw
		}
	case s.Action == rotation.Activate && s.Level == rotation.Root && d.rootSecret.KeyFor(s.Key.ID) == nil:
		s.Action = rotation.Remove // this region was restored from a backup that lacks the key, so drop it instead
	case s.Action == rotation.Activate && s.Level == rotation.Root:
		if err = d.useRoot(&s.Key); err == nil {
			err = d.root.Test(d.now)
		}
	}
	if err != nil {
		return fmt.Errorf("%s the %s: %w", s.Action, s.Target(), err)
	}
	d.plan.Apply(*s, d.now)
	return nil
}

// certify signs a region's CA: a new key (Prepare), a current one (Certify), or a former one that becomes active again (Revive).
func (d *draft) certify(s *rotation.Step, report *rotation.Report) (*x509.Certificate, error) {
	if s.Action == rotation.Prepare {
		request, err := identity.ParseRequest(report.Request)
		if err != nil {
			return nil, err
		}
		return d.root.SignIntermediate(s.Region, s.Epoch, request.PublicKey, s.Lifetime, d.now)
	}
	if old, err := identity.ParseCertificate(s.Key.Certificate); err == nil {
		return d.root.Recertify(old, s.Lifetime, d.now)
	}
	if report == nil || report.Key != s.Key.ID {
		return nil, errors.New("its certificate cannot be read")
	}
	// The key is being revived, and the plan no longer has its certificate. Take the public key from the report, and trust nothing else in
	// the reported certificate.
	reported, err := identity.ParseCertificate(report.Signer)
	if err != nil {
		return nil, err
	}
	return d.root.SignIntermediate(s.Region, s.Epoch, reported.PublicKey, s.Lifetime, d.now)
}

func (d *draft) newRoot(s *rotation.Step) error {
	next, err := identity.NewRootFor(d.root.TrustDomain(), s.Lifetime, d.now)
	if err != nil {
		return err
	}
	return d.nameSuccessor(s, next)
}

// nameSuccessor signs a statement in which the active root names a successor, and stores the successor's key.
func (d *draft) nameSuccessor(s *rotation.Step, next *identity.Root) error {
	key, keyErr := next.MarshalKey()
	succession, err := d.root.NameSuccessor(next.KeyID())
	if err := cmp.Or(keyErr, err, next.Test(d.now)); err != nil {
		return err
	}
	s.Key, s.Succession = rotation.KeyOf(next.Certificate, next.KeyID()), &succession
	if s.Level == rotation.Root {
		d.rootSecret.Next = key
		return nil
	}
	// A spare root is stored separately, and only the recovery key can decrypt it.
	defer clear(key)
	sealed, err := keystore.SealCA(keystore.CA{Certificate: next.Certificate.Raw, Key: key, Recovery: d.rootSecret.Recovery}, []string{d.rootSecret.Recovery})
	s.Key.Sealed = digest(sealed)
	d.spares = append(d.spares, state.SecretWrite{Name: spareName(s.Key.ID), Blob: sealed, Recipients: toRecoveryKey})
	return err
}

// useRoot makes a root the signing root, and removes the previous key from the secret.
func (d *draft) useRoot(k *rotation.Key) (err error) {
	d.rootSecret.Certificate, d.rootSecret.Key = k.Certificate, d.rootSecret.KeyFor(k.ID)
	if bytes.Equal(d.rootSecret.Key, d.rootSecret.Next) {
		d.rootSecret.Next = nil
	}
	d.root, err = identity.OpenRoot(d.rootSecret.Certificate, d.rootSecret.Key)
	return err
}

// writes returns the Raft writes: the signed plan, which replaces the given generation, and then the new spare roots.
func (d *draft) writes(generation uint64) ([]state.SecretWrite, error) {
	d.plan.Recovery = d.rootSecret.Recovery
	lineage, err := d.plan.Lineage()
	if err != nil {
		return nil, err
	}
	signed, err := d.root.SignLineage(lineage)
	return append([]state.SecretWrite{{Name: keystore.SecretLineage, Blob: signed, Recipients: toEverybody, Expect: generation}}, d.spares...), err
}

// First returns the plan of a new trust domain and its secrets, with the signed lineage first. The spare root
// is ready immediately, because no other replica exists.
func First(root *identity.Root, ca *identity.Intermediate, recovery string, now time.Time) (*rotation.Plan, []state.SecretWrite, error) {
	d := &draft{plan: rotation.New(ca.Region, rotation.KeyOf(root.Certificate, root.KeyID()), now), now: now, root: root,
		rootSecret: keystore.CA{Recovery: recovery}}
	spare := rotation.Step{Action: rotation.Prepare, Level: rotation.Spare, Lifetime: identity.RootTTL}
	if err := d.execute(&spare, nil); err != nil {
		return nil, nil, err
	}
	spare.Action = rotation.Activate
	d.plan.Apply(spare, now)
	d.plan.Apply(rotation.Step{Action: rotation.Adopt, Level: rotation.Intermediate, Region: ca.Region, Epoch: ca.Epoch,
		Key: rotation.KeyOf(ca.Certificate, root.KeyID())}, now)
	writes, err := d.writes(0) // there is no earlier generation
	return d.plan, writes, err
}
