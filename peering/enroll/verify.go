package enroll

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/pb"
)

// The size limits of a response.
const (
	maxDirectory = 10_000
	maxWarnings  = 32
	maxWarning   = 1024
)

// verify verifies the response to r completely, although the server has been verified too.
func (p *serverVerifier) verify(resp *pb.EnrollResponse, r Request) (*Result, error) {
	td := p.pins.TrustDomain
	if resp.GetTrustDomain() != td || resp.GetRegion() != r.Replica.Region || resp.GetEpoch() == 0 {
		return nil, fmt.Errorf("expected an admission to region %s of %s, found %.64q of %.64q, epoch %d",
			r.Replica.Region, td, resp.GetRegion(), resp.GetTrustDomain(), resp.GetEpoch())
	}
	v, err := p.trustFrom(resp.GetTrustList())
	if err != nil {
		return nil, err
	}
	if err := p.checkCertificates(v, resp, r); err != nil {
		return nil, err
	}
	if err := checkNetwork(resp.GetNetwork(), &r.Replica); err != nil {
		return nil, err
	}
	return &Result{
		Network: resp.GetNetwork(), Neighbors: neighbors(resp.GetNeighbors()),
		TrustDomain: td, Region: resp.GetRegion(), AuthorityRegion: resp.GetAuthorityRegion(),
		Epoch: resp.GetEpoch(), Founding: resp.GetFounding(), Intermediate: resp.GetIntermediate(),
		Chain: resp.GetSvidChain(), Roots: identity.DER(v.Roots()), TrustList: resp.GetTrustList(), Lineage: v.SignedLineage(),
		Directory: directory(resp.GetDirectory()), SealedKeyring: resp.GetSealedKeyring(),
		Protocol: int(min(resp.GetProtocol(), maxProtocol)), Warnings: warnings(resp.GetWarnings()),
	}, nil
}

// checkCertificates verifies the joiner's new certificates.
func (p *serverVerifier) checkCertificates(v *identity.Verifier, resp *pb.EnrollResponse, r Request) error {
	if !resp.GetFounding() {
		id := identity.ReplicaID(p.pins.TrustDomain, r.Replica.Region, r.Replica.Name)
		return p.checkLeaf(v, resp.GetSvidChain(), id, r.Key.Public())
	}
	if r.IntermediateKey == nil {
		return errors.New("the server asked this replica to create the region, but the request had no key for the region's CA")
	}
	ca, err := checkCA(v, resp.GetIntermediate(), r.Replica.Region, resp.GetEpoch())
	if err != nil {
		return err
	}
	return sameKey(ca, r.IntermediateKey.Public())
}

// checkLeaf checks that a chain is trusted, is valid now, and has the expected identity and key.
func (p *serverVerifier) checkLeaf(v *identity.Verifier, chain [][]byte, id identity.ID, key crypto.PublicKey) error {
	got, err := v.VerifyChain(chain, p.now())
	if err != nil {
		return err
	}
	if got != id {
		return fmt.Errorf("expected a certificate for %s, found one for %s", id, got)
	}
	leaf, err := identity.ParseCertificate(chain[0])
	if err != nil {
		return err
	}
	return sameKey(leaf, key)
}

func sameKey(c *x509.Certificate, key crypto.PublicKey) error {
	type equaler interface{ Equal(crypto.PublicKey) bool }
	if own, ok := c.PublicKey.(equaler); !ok || !own.Equal(key) {
		return errors.New("the certificate is for another key than the requested one")
	}
	return nil
}

// directory keeps the valid entries. Dropping an invalid one only loses a seed address.
func directory(in []*pb.Replica) []catalog.Replica {
	var out []catalog.Replica
	for _, p := range in[:min(len(in), maxDirectory)] {
		r, err := ReplicaFromWire(p)
		if err != nil {
			continue
		}
		r.PublicKey = p.GetPublicKey()
		if p.GetJoinedAt().CheckValid() == nil {
			r.JoinedAt = p.GetJoinedAt().AsTime()
		}
		out = append(out, r)
	}
	return out
}

func warnings(in []string) []string {
	var out []string
	for _, w := range in[:min(len(in), maxWarnings)] {
		if w = w[:min(len(w), maxWarning)]; printable(w) {
			out = append(out, w)
		}
	}
	return out
}
