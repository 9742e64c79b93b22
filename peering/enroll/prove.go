package enroll

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/port"
)

// serverVerifier is used by a [Joiner] to verify that the server is a replica of the expected region, under a pinned root.
// A pin is the hash of a root's public key. The verifier then also checks the trust list and the certificates in the response.
type serverVerifier struct {
	pins   identity.Pins
	region string
	now    func() time.Time
	// mismatchErr is the error for an unexpected server. Nil means [ErrWrongPin].
	mismatchErr error
	// server is the chain that the server presented. It is set by the handshake.
	server *identity.Presented
	// pinErr is set if the server's root is not pinned, and explains why. That root is then unverified.
	pinErr error
	// acceptAnyRoot is set if nothing secret is sent and the response is signed, so any root is acceptable.
	acceptAnyRoot bool
	// lineage is from the server's hello. It lists the successions, in each of which a root signs for the root that replaces it.
	lineage []byte
}

// config returns a TLS configuration that verifies the server against the pins. It does not
// check validity periods, so that a wrong clock can be told from a wrong server. checkClock
// must follow before any secret is sent.
func (p *serverVerifier) config() *tls.Config {
	config := p.pins.ClientTLS(port.Enroll)
	config.VerifyConnection = func(s tls.ConnectionState) error {
		if s.NegotiatedProtocol != port.Enroll {
			return fmt.Errorf("%w: the server does not speak %s", identity.ErrALPN, port.Enroll)
		}
		return p.verifyHandshake(s)
	}
	return config
}

func (p *serverVerifier) verifyHandshake(s tls.ConnectionState) error {
	server, err := p.pins.VerifyPeer(s)
	if err != nil && len(s.PeerCertificates) == 3 { // leaf, intermediate, root; verifyUnpinnedRoot checks that root later
		p.pinErr = err
		server, err = identity.Pins{TrustDomain: p.pins.TrustDomain, Roots: identity.KeyIDs(s.PeerCertificates[2:])}.VerifyPeer(s)
	}
	if err == nil {
		region := p.region
		if p.acceptAnyRoot {
			region = cmp.Or(region, server.ID.Region)
		}
		err = identity.AllowRegion(p.pins.TrustDomain, region)(server.ID)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", cmp.Or(p.mismatchErr, ErrWrongPin), cmp.Or(p.pinErr, err))
	}
	p.server = server
	return nil
}

// successionTimeout limits how long an unverified server may take to respond.
const successionTimeout = 5 * time.Second

// verifyUnpinnedRoot verifies a server whose root is not pinned, by following the signed successions from a pinned root.
//
// A token or a pod's pins may be older than the current root, so the handshake accepts an unknown root for the moment. No
// secret may be sent until this check has succeeded. The lineage comes from the unverified server, which is safe because each
// succession is signed by the previous root. A rate limit is returned as such, so that a busy server is not reported as
// belonging to another federation.
func (p *serverVerifier) verifyUnpinnedRoot(ctx context.Context, client pb.EnrollmentClient) error {
	if p.pinErr == nil || p.acceptAnyRoot {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, successionTimeout)
	defer cancel()
	hello, err := client.Hello(ctx, &pb.HelloRequest{Follows: true})
	if errors.Is(FromStatus(err), ErrTooMany) {
		return ErrTooMany
	}
	lineage, _ := identity.ReadLineage(hello.GetLineage()) // an invalid lineage is empty, and fails the check below
	if lineage.Leads(p.pins.Roots, identity.CertKeyID(p.server.Root)) {
		return nil
	}
	err = fmt.Errorf("%w: %w", cmp.Or(p.mismatchErr, ErrWrongPin), p.pinErr)
	if slices.ContainsFunc(p.pins.Roots, func(pin identity.KeyID) bool { return slices.Contains(lineage.Withdrawn, pin) }) {
		return fmt.Errorf("%w; the server reports that the pinned root was tainted", err)
	}
	return err
}

// checkClock rejects a clock skew that is too large for certificates, and a server certificate
// that is not valid now.
func (p *serverVerifier) checkClock(now time.Time, skew time.Duration) error {
	if skew.Abs() > MaxSkew {
		return fmt.Errorf("%w: expected at most %s, found the server's clock %s (%s there, %s here)",
			ErrClockSkew, MaxSkew, describeSkew(skew), formatTime(now.Add(skew)), formatTime(now))
	}
	if err := p.server.CheckTime(now); err != nil {
		return fmt.Errorf("%w: %w; the server's clock is %s", ErrClockSkew, err, describeSkew(skew))
	}
	return nil
}

func describeSkew(skew time.Duration) string {
	if skew < 0 {
		return skew.Abs().Round(time.Second).String() + " behind ours"
	}
	return skew.Round(time.Second).String() + " ahead of ours"
}

// trustFrom returns a verifier for the trust list in a response. The list must be signed by a
// verified root of the server, or by a root that such a root has endorsed.
func (p *serverVerifier) trustFrom(list []byte) (*identity.Verifier, error) {
	v := identity.NewVerifier(p.pins.TrustDomain, p.server.Root)
	_, err := v.Learn(list, p.lineage)
	if v.Signed() != nil { // the list was accepted, so an error can only concern the lineage
		return v, nil
	}
	return nil, cmp.Or(err, identity.ErrNoList)
}

// checkCA verifies the CA certificate that the first replica of a region receives.
func checkCA(v *identity.Verifier, der []byte, region string, epoch uint64) (*x509.Certificate, error) {
	ca, err := identity.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("certificate of the region's CA: %w", err)
	}
	key := identity.CertKeyID(ca)
	for _, in := range v.List().Intermediates {
		if in.KeyID == key && in.Region == region && in.Epoch == epoch {
			return ca, signedByOneOf(v.Roots(), ca)
		}
	}
	return nil, fmt.Errorf("certificate of the region's CA: it is not in the trust list as %s of epoch %d", region, epoch)
}

func signedByOneOf(roots []*x509.Certificate, ca *x509.Certificate) error {
	for _, r := range roots {
		if ca.CheckSignatureFrom(r) == nil {
			return nil
		}
	}
	return errors.New("certificate of the region's CA: no trusted root signed it")
}
