// Package upstreamca chains the federation's root to an upstream CA: a company CA, an offline root,
// or a key in an HSM.
//
// The upstream CA only certifies the key of each new root. [Check] verifies that the resulting
// chain works before any workload gets it.
package upstreamca

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

// Wanted is what to ask a company's CA for.
const Wanted = `a subordinate CA: basicConstraints CA:TRUE with pathlen 1 or more, keyUsage keyCertSign, and no extendedKeyUsage or both serverAuth and clientAuth`

const (
	// maxGiven leaves room for the parents being there twice.
	maxGiven = 16
	// minValidity prevents ever faster root rotations when the upstream CA is about to expire.
	minValidity = 24 * time.Hour
)

// Checked is a chain that can be imported.
type Checked struct {
	Root     *identity.Root
	Upstream *identity.Upstream
	// Warning describes name constraints that are tolerated only because the chain in use has them too.
	Warning string
}

// Check takes the certificate of a key and its parents in any order, and returns the root that is made of it.
//
// inUse is the chain of the active root, or nil. Earlier releases imported name constraints that are now
// refused. Refusing those of inUse at a renewal would let the chain expire for the verifiers that do accept it.
func Check(trustDomain string, key crypto.Signer, given [][]byte, inUse *identity.Upstream, ttl time.Duration, now time.Time) (Checked, error) {
	chain, err := order(identity.PublicKeyID(key.Public()), given)
	if err != nil {
		return Checked{}, err
	}
	up := &identity.Upstream{Root: identity.CertKeyID(chain[0]), Chain: identity.DER(chain[:len(chain)-1]), NotAfter: chain[0].NotAfter}
	var errs, tolerated []error
	for below, c := range chain {
		if err := checkCA(c, below+1, below < len(chain)-1, now); err != nil {
			errs = append(errs, fmt.Errorf("certificate %.200q: %w", c.Subject, err))
		}
		err := checkConstraints(trustDomain, chain, below)
		if alreadyImported(trustDomain, chain, below, inUse) {
			tolerated = append(tolerated, err)
		} else {
			errs = append(errs, err)
		}
		if c.NotAfter.Before(up.NotAfter) {
			up.NotAfter = c.NotAfter
		}
	}
	if err := errors.Join(errs...); err != nil {
		return Checked{}, err
	}
	root, err := identity.NewRootLike(trustDomain, chain[0], key, ttl, now)
	if err == nil {
		err = verifyTestChain(root, chain, now)
	}
	if err != nil {
		return Checked{}, fmt.Errorf("a test certificate of a workload does not verify beneath it: %w; ask for %s", err, Wanted)
	}
	return Checked{root, up, brief.OneLine(tolerated...)}, nil
}

// order returns the certificate of a key, and its parents up to a self-signed one.
func order(key identity.KeyID, given [][]byte) ([]*x509.Certificate, error) {
	if len(given) > maxGiven {
		return nil, fmt.Errorf("expected at most %d certificates, found %d; pass only the new certificate and its parents", maxGiven, len(given))
	}
	all, err := identity.ParseCertificates(given)
	if err != nil {
		return nil, err
	}
	first := slices.IndexFunc(all, func(c *x509.Certificate) bool { return identity.CertKeyID(c) == key && !issued(c, c) })
	if first < 0 {
		return nil, fmt.Errorf("expected a certificate for the key %s of the open request, found only other keys; run \"federator ca csr\" and have that request signed", key.Short())
	}
	for chain := all[first : first+1 : first+1]; ; {
		last := chain[len(chain)-1]
		if issued(last, last) {
			return chain, nil
		}
		if len(chain) > identity.MaxUpstream {
			return nil, fmt.Errorf("expected at most %d CAs above the root, found more; use a CA that is closer to the top of the chain", identity.MaxUpstream)
		}
		parent := slices.IndexFunc(all, func(c *x509.Certificate) bool { return issued(c, last) && !slices.ContainsFunc(chain, c.Equal) })
		if parent < 0 {
			return nil, noParent(last, all)
		}
		chain = append(chain, all[parent])
	}
}

// issued reports whether parent signed c; checkCA verifies that it was allowed to. A root's
// self-signature is not verified, because verifiers ignore it and old roots use SHA-1.
func issued(parent, c *x509.Certificate) bool {
	if !bytes.Equal(parent.RawSubject, c.RawIssuer) {
		return false
	}
	if parent == c {
		return len(c.AuthorityKeyId) == 0 || bytes.Equal(c.AuthorityKeyId, c.SubjectKeyId)
	}
	return parent.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

// checkCA checks a CA certificate that has below CAs under it. sent is true if workloads send the
// certificate, in which case go-spiffe requires a key usage.
func checkCA(c *x509.Certificate, below int, sent bool, now time.Time) error {
	allows := func(usage x509.ExtKeyUsage) bool {
		return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 || slices.Contains(c.ExtKeyUsage, usage)
	}
	unsupported := slices.DeleteFunc(slices.Clone(c.UnhandledCriticalExtensions), oidNameConstraints.Equal) // see checkConstraints
	switch {
	case len(unsupported) > 0:
		return fmt.Errorf("it has the critical extension %s, which Go does not support; ask for a certificate without it", unsupported[0])
	case !c.IsCA:
		return errors.New("expected a CA, found CA:FALSE; ask for " + Wanted)
	case c.KeyUsage&x509.KeyUsageCertSign == 0 && (sent || c.KeyUsage != 0):
		return errors.New("expected the key usage keyCertSign, found it missing; ask for " + Wanted)
	case c.MaxPathLen >= 0 && c.MaxPathLen < below:
		return fmt.Errorf("expected a path length of %d or more, found %d, which leaves no room for the regions' CAs; ask for pathlen %[1]d there, or for a CA nearer to the top", below, c.MaxPathLen)
	case !allows(x509.ExtKeyUsageServerAuth) || !allows(x509.ExtKeyUsageClientAuth):
		return errors.New("expected an extended key usage with both serverAuth and clientAuth, or none, found one of them missing; workloads are servers and clients, so ask for both in the whole chain")
	case len(c.Subject.Names) == 0:
		return errors.New("expected a subject, found none; ask for a certificate with any subject")
	case now.Before(c.NotBefore):
		return fmt.Errorf("expected it to be valid now, found that it becomes valid at %s; import it after that", c.NotBefore.UTC().Format(time.RFC3339))
	case c.NotAfter.Sub(now) < minValidity:
		return fmt.Errorf("expected it to be valid for at least a day, found that it expires at %s; ask for a validity of one year", c.NotAfter.UTC().Format(time.RFC3339))
	case sent:
		return checkSignatureAlgorithm(c)
	}
	return nil
}

// verifyTestChain issues a test workload certificate, and verifies it with only the top of the chain as trust
// anchor.
func verifyTestChain(root *identity.Root, chain []*x509.Certificate, now time.Time) error {
	ca, err := root.TestCA(now)
	if err != nil {
		return err
	}
	signed, err := ca.SignWorkload(identity.WorkloadRequest{Namespace: "test", ServiceAccount: "test", PublicKey: ca.Signer().Public()}, now)
	if err != nil {
		return err
	}
	leaf, err := identity.ParseCertificate(signed[0])
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	options.Roots.AddCert(chain[len(chain)-1])
	for _, c := range append([]*x509.Certificate{ca.Certificate}, chain[:len(chain)-1]...) {
		options.Intermediates.AddCert(c)
	}
	_, err = leaf.Verify(options)
	return err
}
