package enroll

import (
	"context"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// TrustList fetches the signed trust list from the replica at address, which must match the
// pins. It needs no client certificate, so a replica can learn that its own was revoked. The
// caller must verify the list and set a deadline. Clocks are not compared.
func (j *Joiner) TrustList(ctx context.Context, address, region string, pins identity.Pins) ([]byte, error) {
	client, done, err := j.connect(ctx, address, &serverVerifier{pins: pins, region: region, now: j.Now})
	if err != nil {
		return nil, err
	}
	defer done()
	resp, err := client.Hello(ctx, &pb.HelloRequest{})
	if err != nil {
		return nil, FromStatus(err)
	}
	return resp.GetTrustList(), nil
}

// Claims are what a server says of itself. None of it is verified.
type Claims struct {
	Server        identity.ID
	List, Lineage []byte
}

// Trust fetches the signed trust list and lineage without verifying the server, because the
// caller may have missed so many rotations that it knows no current root. The caller must
// verify both. An empty region accepts a replica of any.
func (j *Joiner) Trust(ctx context.Context, address, trustDomain, region string) (Claims, error) {
	verifier := j.anyRoot(trustDomain, region)
	client, done, err := j.connect(ctx, address, verifier)
	if err != nil {
		return Claims{}, err
	}
	defer done()
	resp, err := client.Hello(ctx, &pb.HelloRequest{Follows: true}) // Follows requests the lineage of the roots
	if err != nil {
		return Claims{}, FromStatus(err)
	}
	return Claims{Server: verifier.server.ID, List: resp.GetTrustList(), Lineage: resp.GetLineage()}, nil
}

// Report sends a signed report to a replica without verifying the server, and returns that
// replica's trust data.
func (j *Joiner) Report(ctx context.Context, address, trustDomain, region string, req *pb.ReportRequest) (*pb.SignedTrust, error) {
	client, done, err := j.connect(ctx, address, j.anyRoot(trustDomain, region))
	if err != nil {
		return nil, err
	}
	defer done()
	resp, err := client.Report(ctx, req)
	return resp.GetTrust(), FromStatus(err)
}

// anyRoot returns a verifier that accepts a server under any root. No secret may be sent to such a server.
func (j *Joiner) anyRoot(trustDomain, region string) *serverVerifier {
	return &serverVerifier{pins: identity.Pins{TrustDomain: trustDomain}, region: region, now: j.Now, acceptAnyRoot: true}
}
