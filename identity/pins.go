package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Pins are the root keys that a join token or a pod manifest names. A client trusts only these
// until it has a trust list.
type Pins struct {
	TrustDomain string
	Roots       []KeyID
}

// Presented is a chain that ends in a pinned root. Its validity period is not checked yet, because
// the client's own clock may be wrong; see CheckTime.
type Presented struct {
	ID ID
	// Root is the pinned root, to start a [Verifier] with.
	Root *x509.Certificate
	// NotBefore and NotAfter bound the validity of the chain as a whole.
	NotBefore, NotAfter time.Time
}

// CheckTime returns a [*TimeError] if the chain is not valid now.
func (p *Presented) CheckTime(now time.Time) error {
	return window{p.NotBefore, p.NotAfter}.check("certificate of "+p.ID.String(), now)
}

// VerifyChain verifies a server's chain of leaf, intermediate and root, in DER.
func (p Pins) VerifyChain(raw [][]byte) (*Presented, error) {
	c, err := parseChain(raw)
	if err != nil {
		return nil, err
	}
	return p.verifyParsed(c)
}

// VerifyPeer is like VerifyChain for the peer of a TLS connection.
func (p Pins) VerifyPeer(cs tls.ConnectionState) (*Presented, error) {
	c, err := newChain(cs.PeerCertificates)
	if err != nil {
		return nil, err
	}
	return p.verifyParsed(c)
}

func (p Pins) verifyParsed(c *chain) (*Presented, error) {
	if len(p.Roots) == 0 {
		return nil, errors.New("no root key is pinned: the server's certificate cannot be verified without a pin")
	}
	if c.sentRoot == nil {
		return nil, fmt.Errorf("%s did not send its root certificate", c.id)
	}
	if found := CertKeyID(c.sentRoot); !slices.Contains(p.Roots, found) {
		return nil, fmt.Errorf("%s does not belong to the pinned federation: expected a root key %s, found %s; "+
			"check the address, or ask for a new token or pin", c.id, p.Roots[0], found)
	}
	td, err := authorityOf(c.sentRoot)
	if err != nil {
		return nil, err
	}
	if td != p.TrustDomain || c.id.TrustDomain != td {
		return nil, fmt.Errorf("%s with a root of %q: expected trust domain %s", c.id, td, p.TrustDomain)
	}
	if c.id.Kind != Replica {
		return nil, fmt.Errorf("%s: expected a replica", c.id)
	}
	root, w, err := c.verify([]*x509.Certificate{c.sentRoot})
	if err != nil {
		return nil, err
	}
	return &Presented{ID: c.id, Root: root, NotBefore: w.from, NotAfter: w.to}, nil
}

// ClientTLS returns the TLS configuration for enrollment. It presents no certificate, and accepts
// only a server with a pinned root, regardless of the time. After the handshake, VerifyPeer returns
// the validity period.
func (p Pins) ClientTLS(alpn string) *tls.Config {
	return clientConfig(alpn, func(cs tls.ConnectionState) error {
		_, err := p.VerifyPeer(cs)
		return err
	})
}
