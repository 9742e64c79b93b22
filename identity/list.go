package identity

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/lists"
)

// Limits of a signed list.
const (
	maxList          = 1 << 20 // bytes
	maxRoots         = 8
	maxIntermediates = 1024
	maxRevoked       = 4096
	maxText          = 512 // bytes of a free-text or identifier field
)

// listFormat is incremented when the meaning of a list changes. Unknown fields are rejected,
// because skipping a revocation is worse than waiting for an upgrade.
const listFormat = 1

// List is the trust list: all that a verifier needs to verify any certificate of
// the trust domain. The authority region publishes it, signed by a root.
type List struct {
	TrustDomain string `json:"trustDomain"`
	// Sequence rises with every change, from 1.
	Sequence uint64 `json:"sequence"`
	// Roots are the DER certificates of the valid roots; the signer is among them.
	Roots [][]byte `json:"roots"`
	// Intermediates may name several per region while one is being rotated.
	Intermediates []ListedIntermediate `json:"intermediates,omitempty"`
	Revoked       []Revocation         `json:"revoked,omitempty"`
	IssuedAt      time.Time            `json:"issuedAt"`
}

// Lists reports whether the key is that of an intermediate that may sign.
func (l List) Lists(intermediate KeyID) bool {
	return slices.ContainsFunc(l.Intermediates, func(in ListedIntermediate) bool { return in.KeyID == intermediate })
}

// ListsRegion reports whether the list has an intermediate for a region and epoch.
func (l List) ListsRegion(region string, epoch uint64) bool {
	return slices.ContainsFunc(l.Intermediates, func(in ListedIntermediate) bool { return in.Region == region && in.Epoch == epoch })
}

// ListedIntermediate is an intermediate that may sign for its region.
type ListedIntermediate struct {
	Region string `json:"region"`
	Epoch  uint64 `json:"epoch"`
	KeyID  KeyID  `json:"keyID"`
}

// Revocation withdraws trust from every chain that matches all the fields that it sets. Typical combinations are KeyID alone
// (a stolen key), Region and Epoch (a removed region), ID and Serial (one certificate of a replica), ID alone (a name that
// must never come back).
type Revocation struct {
	// KeyID matches the key of the leaf or of the intermediate.
	KeyID KeyID `json:"keyID,omitzero"`
	// Serial matches the serial number of the leaf or of the intermediate, in lower-case hex.
	Serial string `json:"serial,omitempty"`
	// ID is the leaf's SPIFFE ID.
	ID string `json:"id,omitempty"`
	// Region and Epoch match those of the intermediate. An Epoch of zero matches every epoch.
	Region string `json:"region,omitempty"`
	Epoch  uint64 `json:"epoch,omitempty"`
	// Reason is free text for operators.
	Reason string    `json:"reason,omitempty"`
	At     time.Time `json:"at"`
}

// Serial is the text form of a certificate's serial number in a [Revocation].
func Serial(c *x509.Certificate) string { return c.SerialNumber.Text(16) }

// SignList checks a list, puts it into canonical order and signs it.
func (r *Root) SignList(l List) ([]byte, error) {
	l = l.canonical()
	if l.TrustDomain != r.trustDomain {
		return nil, fmt.Errorf("trust list for %q cannot be signed by a root of %q", l.TrustDomain, r.trustDomain)
	}
	roots, err := l.check()
	if err != nil {
		return nil, fmt.Errorf("trust list: %w", err)
	}
	if findRoot(roots, r.KeyID()) == nil {
		return nil, errors.New("trust list: the signing root is not in it; sign with a root that remains in the list")
	}
	return r.signEnvelope("trust list", domainList, l)
}

// canonical returns a sorted copy in UTC, so that equal lists have equal bytes.
func (l List) canonical() List {
	l.Roots = slices.SortedFunc(slices.Values(l.Roots), bytes.Compare)
	l.Intermediates = slices.SortedFunc(slices.Values(l.Intermediates), compareListed)
	l.Revoked = slices.SortedStableFunc(slices.Values(l.Revoked), compareRevoked)
	for i := range l.Revoked {
		l.Revoked[i].At = l.Revoked[i].At.UTC()
	}
	l.IssuedAt = l.IssuedAt.UTC()
	return l
}

func compareListed(a, b ListedIntermediate) int {
	return cmp.Or(strings.Compare(a.Region, b.Region), cmp.Compare(a.Epoch, b.Epoch), bytes.Compare(a.KeyID[:], b.KeyID[:]))
}

func compareRevoked(a, b Revocation) int {
	return cmp.Or(strings.Compare(a.Region, b.Region), cmp.Compare(a.Epoch, b.Epoch), strings.Compare(a.ID, b.ID),
		strings.Compare(a.Serial, b.Serial), bytes.Compare(a.KeyID[:], b.KeyID[:]), a.At.Compare(b.At), strings.Compare(a.Reason, b.Reason))
}

// verifiedList is a list whose signature by one of its own roots has been verified. The caller must check that the root is
// trusted.
type verifiedList struct {
	list    List
	roots   []*x509.Certificate
	signer  KeyID
	payload []byte
	signed  []byte
}

// openList parses and validates an untrusted signed list.
func openList(signed []byte) (*verifiedList, error) {
	e, err := openEnvelope("trust list", signed)
	if err != nil {
		return nil, err
	}
	opened := &verifiedList{signer: e.Signer, payload: e.List, signed: bytes.Clone(signed)}
	if err := strictJSON(e.List, &opened.list); err != nil {
		return nil, fmt.Errorf("trust list: %w", err)
	}
	if opened.roots, err = opened.list.check(); err != nil {
		return nil, fmt.Errorf("trust list: %w", err)
	}
	root := findRoot(opened.roots, e.Signer)
	if root == nil {
		return nil, errors.New("trust list: signed by a root that it does not contain")
	}
	if !verifyDomain(domainList, e.List, e.Signature, root.PublicKey) {
		return nil, errors.New("trust list: the signature does not match: the data was altered or damaged")
	}
	return opened, nil
}

// ReadList parses a signed list and verifies it only against its own roots. Use it to display a
// list or to build its successor, never to decide trust.
func ReadList(signed []byte) (List, error) {
	opened, err := openList(signed)
	if err != nil {
		return List{}, err
	}
	return opened.list, nil
}

func findRoot(roots []*x509.Certificate, id KeyID) *x509.Certificate {
	return lists.First(roots, func(r *x509.Certificate) bool { return CertKeyID(r) == id })
}
