package enroll

import (
	"context"
	"crypto"
	"crypto/x509"
	"fmt"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/token"
)

// SVIDRequest is a pod's request for the certificate of its service account.
type SVIDRequest struct {
	// ID is the identity of the pod's token.
	ID identity.ID
	// Region and Cluster are those of the pod. The token is sent only to their replicas.
	Region, Cluster string
	// Pins are the roots against which the replicas are verified.
	Pins []identity.KeyID
	// Learned are the Pins from the last response. If set, they replace the configured pins.
	Learned []identity.KeyID
	// Addresses lists replicas of the pod's cluster, as host:port.
	Addresses []string
	Token     string
	// Key is the pod's private key, which is never sent.
	Key crypto.Signer
}

// SVID is a verified certificate of a workload.
type SVID struct {
	// Chain is leaf, intermediate, root in DER.
	Chain [][]byte
	Leaf  *x509.Certificate
	// Roots are the bundle of the trust domain, and Pins the keys of its roots.
	Roots []*x509.Certificate
	Pins  []identity.KeyID
	// Address is the address of the replica that issued the certificate.
	Address string
	// Upstream has the certificates that link the chain to an upstream CA, if there is one; see [identity.Verifier.Upstream].
	Upstream [][]byte
}

// FetchSVID asks the replicas of the pod's cluster, in turn, for its certificate. The token is sent only after the replica
// has proven that it belongs to the pod's region, and has named the pod's cluster as its own.
func (j *Joiner) FetchSVID(ctx context.Context, r SVIDRequest) (*SVID, error) {
	csr, err := identity.NewRequest(r.Key, r.ID, nil, nil)
	if err != nil {
		return nil, err
	}
	req := &pb.IssueSVIDRequest{Token: r.Token, Csr: csr}
	for _, pin := range r.Pins[:min(len(r.Pins), token.MaxPins)] {
		req.Pins = append(req.Pins, pin[:])
	}
	if len(r.Learned) > 0 {
		r.Pins = r.Learned // for verification only: req still reports the configured pins, with which a restarted pod begins
	}
	var result *SVID
	err = j.tryAddresses(ctx, r.Addresses, func(ctx context.Context, address string) (err error) {
		result, err = j.fetchAt(ctx, address, r, req)
		return err
	})
	return result, err
}

func (j *Joiner) fetchAt(ctx context.Context, address string, r SVIDRequest, req *pb.IssueSVIDRequest) (*SVID, error) {
	j.reportProgress("connecting to " + address)
	pins := identity.Pins{TrustDomain: r.ID.TrustDomain, Roots: r.Pins}
	verifier := &serverVerifier{pins: pins, region: r.Region, now: j.Now, mismatchErr: ErrNotOurs}
	client, done, err := j.connect(ctx, address, verifier)
	if err != nil {
		return nil, err
	}
	defer done()
	hello, err := j.greet(ctx, client, verifier)
	if err != nil {
		return nil, err
	}
	if hello.GetCluster() != r.Cluster {
		return nil, fmt.Errorf("%w: expected a replica of cluster %s, found one of %.130q", ErrNotOurs, r.Cluster, hello.GetCluster())
	}
	j.reportProgress("verified the server; requesting the certificate of " + r.ID.String())
	resp, err := client.IssueSVID(ctx, req)
	if err != nil {
		return nil, FromStatus(err)
	}
	return verifier.svid(resp, r, address)
}

// svid checks that the issued certificate has the requested identity and key, and chains to a trusted root.
func (p *serverVerifier) svid(resp *pb.IssueSVIDResponse, r SVIDRequest, address string) (*SVID, error) {
	trust, err := p.trustFrom(resp.GetTrustList())
	if err == nil {
		err = p.checkLeaf(trust, resp.GetSvidChain(), r.ID, r.Key.Public())
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	leaf, err := identity.ParseCertificate(resp.GetSvidChain()[0])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	return &SVID{
		Chain: resp.GetSvidChain(), Leaf: leaf, Upstream: trust.Upstream(resp.GetSvidChain()),
		Roots: trust.Bundle(), Pins: identity.KeyIDs(trust.Roots()), Address: address,
	}, nil
}
