package enroll

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// The size limits of a response.
const (
	maxDirectory = 10_000
	maxWarnings  = 32
	maxWarning   = 1024
)

// verify checks the server's response to the join request r: its region, trust list, certificates and network.
func (p *serverVerifier) verify(resp *pb.EnrollResponse, r Request) (*Result, error) {
	trustDomain := p.pins.TrustDomain
	if resp.GetTrustDomain() != trustDomain || resp.GetRegion() != r.Replica.Region || resp.GetEpoch() == 0 {
		return nil, fmt.Errorf("expected an admission to region %s of %s, found %.64q of %.64q, epoch %d",
			r.Replica.Region, trustDomain, resp.GetRegion(), resp.GetTrustDomain(), resp.GetEpoch())
	}
	trust, err := p.trustFrom(resp.GetTrustList())
	if err != nil {
		return nil, err
	}
	if err := p.checkCertificates(trust, resp, r); err != nil {
		return nil, err
	}
	if err := checkNetwork(resp.GetNetwork(), &r.Replica); err != nil {
		return nil, err
	}
	return &Result{
		Network: resp.GetNetwork(), Neighbors: neighbors(resp.GetNeighbors()),
		TrustDomain: trustDomain, Region: resp.GetRegion(), AuthorityRegion: resp.GetAuthorityRegion(),
		Epoch: resp.GetEpoch(), Founding: resp.GetFounding(), Intermediate: resp.GetIntermediate(),
		Chain: resp.GetSvidChain(), Roots: identity.DER(trust.Roots()), TrustList: resp.GetTrustList(), Lineage: trust.SignedLineage(),
		Directory: directory(resp.GetDirectory()), SealedKeyring: resp.GetSealedKeyring(), SealedSpares: resp.GetSealedSpares(),
		Warnings: warnings(resp.GetWarnings()),
	}, nil
}

// checkCertificates checks the replica's certificate or, if the replica is to create its region (Founding), the region's new CA.
func (p *serverVerifier) checkCertificates(trust *identity.Verifier, resp *pb.EnrollResponse, r Request) error {
	if !resp.GetFounding() {
		id := identity.ReplicaID(p.pins.TrustDomain, r.Replica.Region, r.Replica.Name)
		return p.checkLeaf(trust, resp.GetSvidChain(), id, r.Key.Public())
	}
	if r.IntermediateKey == nil {
		return errors.New("the server asked this replica to create the region, but the request had no key for the region's CA")
	}
	ca, err := checkCA(trust, resp.GetIntermediate(), r.Replica.Region, resp.GetEpoch())
	if err != nil {
		return err
	}
	return sameKey(ca, r.IntermediateKey.Public())
}

// checkLeaf checks that a chain is trusted, is valid now, and has the expected identity and key.
func (p *serverVerifier) checkLeaf(trust *identity.Verifier, chain [][]byte, id identity.ID, key crypto.PublicKey) error {
	got, err := trust.VerifyChain(chain, p.now())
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
	if certKey, ok := c.PublicKey.(equaler); !ok || !certKey.Equal(key) {
		return errors.New("the certificate is for another key than the requested one")
	}
	return nil
}

// directory decodes the known replicas in a join response. It drops invalid entries, which only loses a seed address.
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
