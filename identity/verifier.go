package identity

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/internal/host/files"
)

// Errors that callers can test for with errors.Is.
var (
	// ErrNoList means that no trust list is known yet, so no peer can be verified.
	ErrNoList = errors.New("no trust list known yet")
	// ErrStaleList means that the list offered is older than the one in effect.
	ErrStaleList = errors.New("older trust list")
	// ErrListConflict means that two different lists carry the same sequence.
	ErrListConflict = errors.New("conflicting trust list")
	// ErrUntrustedList means that no known root signed the list.
	ErrUntrustedList = errors.New("trust list is not signed by a known root")
	// ErrNotListed is returned for a certificate of a region's CA that the trust list lacks.
	ErrNotListed = errors.New("not in the trust list")
	// ErrRevoked means that the certificate, its key or its signer is revoked.
	ErrRevoked = errors.New("revoked")
)

// Verifier verifies certificate chains by the trust list in effect. It is safe for concurrent use.
// It also stores that list, and the [Lineage], which says which roots have succeeded or retired others. It accepts newer
// versions of both from peers, and notifies its watchers ([Verifier.OnChange]) of each change.
type Verifier struct {
	trustDomain string

	mu               sync.RWMutex
	roots            []*x509.Certificate
	current          *verifiedList
	lineage          verifiedLineage
	listed           map[KeyID]ListedIntermediate
	extraRevocations []Revocation // see [Verifier.AlsoRevoke]
	watchers         map[int]func()
	nextID           int
}

// NewVerifier returns a verifier that accepts a first list signed by one of the roots. The caller must have created the
// roots or checked them against a pin.
func NewVerifier(trustDomain string, roots ...*x509.Certificate) *Verifier {
	return &Verifier{trustDomain: trustDomain, roots: roots, watchers: map[int]func(){}}
}

// LoadVerifier restores a verifier from the file that SaveList wrote. The file is trusted, including its roots.
func LoadVerifier(trustDomain, path string) (*Verifier, error) {
	signed, err := readBounded(path, maxList)
	if err != nil {
		return nil, fmt.Errorf("load trust list: %w", err)
	}
	opened, err := openList(signed)
	if err != nil {
		return nil, fmt.Errorf("load trust list %s: %w; put back a copy of it, from a backup or from another replica; "+
			"only if there is no copy, join again with a token", path, err)
	}
	v := NewVerifier(trustDomain, opened.roots...)
	_, err = v.Update(signed)
	// A lineage that is missing or damaged is fetched again.
	if lineage, err := readBounded(path+lineageSuffix, maxList); err == nil {
		v.lineage, _ = openLineage(lineage)
	}
	return v, err
}

const lineageSuffix = ".lineage"

// SaveList writes the list in effect to a file, and the lineage to one beside it, each atomically.
func (v *Verifier) SaveList(path string) error {
	signed := v.Signed()
	if signed == nil {
		return fmt.Errorf("save trust list: %w", ErrNoList)
	}
	if lineage := v.SignedLineage(); lineage != nil {
		if err := files.Replace(path+lineageSuffix, lineage, 0o644); err != nil {
			return err
		}
	} else if err := os.Remove(path + lineageSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return files.Replace(path, signed, 0o644)
}

// TrustDomain is the domain whose certificates are verified.
func (v *Verifier) TrustDomain() string { return v.trustDomain }

// Update applies a signed list. The list must be signed by a known root, and have a higher sequence
// than the current one, unless the signer of that one was retired. Applying the current list again changes nothing.
// The watchers run before Update returns.
//
// The list may come from any peer, so only its signature and its sequence decide. Every valid list verifies against a root
// that it contains, which proves nothing: the signer must have been trusted before the list arrived. A lower sequence is
// rejected, because replaying an old list would undo revocations. A different list with the same sequence is reported as a
// conflict, because neither is known to be the newer one. An accepted list replaces the known roots, which is how a rotation
// adds and removes them.
func (v *Verifier) Update(signed []byte) (changed bool, err error) {
	opened, err := openList(signed)
	if err != nil {
		return false, err
	}
	changed, err = v.replace(opened)
	if changed {
		v.notify()
	}
	return changed, err
}

func (v *Verifier) replace(next *verifiedList) (bool, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if next.list.TrustDomain != v.trustDomain {
		return false, fmt.Errorf("trust list of domain %s: expected %s", next.list.TrustDomain, v.trustDomain)
	}
	if current := v.current; current != nil && !v.overrulesRetiredRoot(next) {
		if bytes.Equal(next.payload, current.payload) {
			return false, nil
		}
		if next.list.Sequence < current.list.Sequence {
			return false, fmt.Errorf("%w: sequence %d, but the current list has %d", ErrStaleList, next.list.Sequence, current.list.Sequence)
		}
		if next.list.Sequence == current.list.Sequence {
			return false, fmt.Errorf("%w: two lists of sequence %d differ; check whether two regions act as the authority",
				ErrListConflict, next.list.Sequence)
		}
	}
	if !v.maySign(next.signer, v.lineage.Successions) {
		return false, fmt.Errorf("%w: its signer is %s", ErrUntrustedList, next.signer)
	}
	v.current, v.roots = next, next.roots
	v.listed = make(map[KeyID]ListedIntermediate, len(next.list.Intermediates))
	for _, in := range next.list.Intermediates {
		v.listed[in.KeyID] = in
	}
	return true, nil
}

// overrulesRetiredRoot reports whether the active root has signed next, and a root that has since been retired the current list.
//
// A former authority that has not heard of a takeover can sign a higher sequence than its successor. The replicas that knew
// of the takeover reject that list, so the successor never gets above it. A replica that has accepted it must therefore give it
// up, or it would miss the successor's revocations. The caller holds the lock.
func (v *Verifier) overrulesRetiredRoot(next *verifiedList) bool {
	return next.signer == v.lineage.signer && slices.Contains(v.lineage.Retired, v.current.signer)
}

// AlsoRevoke enforces revocations that the list in effect lacks, in place of those of the previous call. If they differ, the
// watchers run before it returns.
func (v *Verifier) AlsoRevoke(revocations []Revocation) {
	v.mu.Lock()
	changed := !slices.Equal(v.extraRevocations, revocations)
	v.extraRevocations = revocations
	v.mu.Unlock()
	if changed {
		v.notify()
	}
}

// OnChange calls fn after every change of the list or the lineage, until the returned function is called. fn must not block.
func (v *Verifier) OnChange(fn func()) (cancel func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	id := v.nextID
	v.nextID++
	v.watchers[id] = fn
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.watchers, id)
	}
}

func (v *Verifier) notify() {
	v.mu.RLock()
	fns := make([]func(), 0, len(v.watchers))
	fns = slices.AppendSeq(fns, maps.Values(v.watchers))
	v.mu.RUnlock()
	for _, fn := range fns {
		fn()
	}
}

// List returns the current list, which the caller must not modify. Its Sequence is 0 if there is none.
func (v *Verifier) List() List {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if v.current == nil {
		return List{}
	}
	return v.current.list
}

// Signed returns the list in effect as it was received, or nil.
func (v *Verifier) Signed() []byte {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if v.current == nil {
		return nil
	}
	return v.current.signed
}

// VerifyChain verifies a DER chain, leaf first, at the time now. If only the validity period is
// wrong, the error is or wraps a [*TimeError].
func (v *Verifier) VerifyChain(raw [][]byte, now time.Time) (ID, error) {
	c, err := parseChain(raw)
	if err != nil {
		return ID{}, err
	}
	return v.verifyParsed(c, now)
}

// VerifyPeer verifies the peer of a TLS connection as [Verifier.VerifyChain] does.
func (v *Verifier) VerifyPeer(cs tls.ConnectionState, now time.Time) (ID, error) {
	c, err := newChain(cs.PeerCertificates)
	if err != nil {
		return ID{}, err
	}
	return v.verifyParsed(c, now)
}

// VerifyTrust verifies a chain, except for its validity period.
func (v *Verifier) VerifyTrust(raw [][]byte) (ID, error) {
	c, err := parseChain(raw)
	if err != nil {
		return ID{}, err
	}
	_, err = v.trust(c)
	return c.id, err
}

func (v *Verifier) verifyParsed(c *chain, now time.Time) (ID, error) {
	w, err := v.trust(c)
	if err != nil {
		return ID{}, err
	}
	if err := w.check("certificate of "+c.id.String(), now); err != nil {
		return ID{}, err
	}
	return c.id, nil
}

// trust applies the rules that need the list, and returns the validity period of the chain.
func (v *Verifier) trust(c *chain) (window, error) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if v.current == nil {
		return window{}, fmt.Errorf("verify %s: %w", c.id, ErrNoList)
	}
	if c.id.TrustDomain != v.trustDomain {
		return window{}, fmt.Errorf("certificate of %s: expected trust domain %s", c.id, v.trustDomain)
	}
	in, ok := v.listed[c.intermediateKey]
	if !ok {
		return window{}, fmt.Errorf("certificate of %s: intermediate of region %s epoch %d (%s) is %w of sequence %d",
			c.id, c.region, c.epoch, c.intermediateKey, ErrNotListed, v.current.list.Sequence)
	}
	if in.Region != c.region || in.Epoch != c.epoch {
		return window{}, fmt.Errorf("certificate of %s: its intermediate says region %s epoch %d, the trust list says %s epoch %d",
			c.id, c.region, c.epoch, in.Region, in.Epoch)
	}
	for _, revoked := range [...][]Revocation{v.current.list.Revoked, v.extraRevocations} {
		for i := range revoked {
			if r := &revoked[i]; r.matches(c) {
				return window{}, fmt.Errorf("certificate of %s: %w on %s: %s", c.id, ErrRevoked, formatTime(r.At), r.Reason)
			}
		}
	}
	_, w, err := c.verify(v.roots)
	return w, err
}

func readBounded(path string, limit int64) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, fmt.Errorf("%s: %d bytes: expected at most %d", path, info.Size(), limit)
	}
	return os.ReadFile(path)
}
