package enroll

import (
	"context"
	"crypto"
	"fmt"
	"net"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// RenewRequest asks for a new certificate for a replica whose certificate has expired.
type RenewRequest struct {
	// ID is the replica's identity, and Key is the key that it enrolled with.
	ID  identity.ID
	Key crypto.Signer
	// Pins are the roots that the replica trusted last.
	Pins     []identity.KeyID
	DNSNames []string
	IPs      []net.IP
	// Addresses lists replicas of the same region, as host:port.
	Addresses []string
}

// Renewed is a verified new certificate.
type Renewed struct {
	// Chain is in DER, leaf first; TrustList is the list that vouches for it.
	Chain     [][]byte
	TrustList []byte
}

// Renew asks the replicas of the region, in turn, for a new certificate of an
// enrolled key.
func (j *Joiner) Renew(ctx context.Context, r RenewRequest) (*Renewed, error) {
	csr, err := identity.NewRequest(r.Key, r.ID, r.DNSNames, r.IPs)
	if err != nil {
		return nil, err
	}
	req := &pb.RenewRequest{Region: r.ID.Region, Name: r.ID.Name, Csr: csr}
	var result *Renewed
	err = j.tryAddresses(ctx, r.Addresses, func(ctx context.Context, address string) (err error) {
		result, err = j.renewAt(ctx, address, r, req)
		return err
	})
	return result, err
}

func (j *Joiner) renewAt(ctx context.Context, address string, r RenewRequest, req *pb.RenewRequest) (*Renewed, error) {
	j.reportProgress("connecting to " + address)
	verifier := &serverVerifier{pins: identity.Pins{TrustDomain: r.ID.TrustDomain, Roots: r.Pins}, region: r.ID.Region, now: j.Now}
	client, done, err := j.connect(ctx, address, verifier)
	if err != nil {
		return nil, err
	}
	defer done()
	if _, err := j.greet(ctx, client, verifier); err != nil {
		return nil, err
	}
	resp, err := client.Renew(ctx, req)
	if err != nil {
		return nil, FromStatus(err)
	}
	v, err := verifier.trustFrom(resp.GetTrustList())
	if err == nil {
		err = verifier.checkLeaf(v, resp.GetSvidChain(), r.ID, r.Key.Public())
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	return &Renewed{Chain: resp.GetSvidChain(), TrustList: resp.GetTrustList()}, nil
}
