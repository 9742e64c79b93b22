package identity

import (
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/internal/brief"
)

// TLS builds the TLS configurations of a replica. They require TLS 1.3, take the current
// certificate from Source for each handshake, and verify the peer with Verifier. Session resumption
// is off, because a session could outlive a revocation.
type TLS struct {
	Source   *Source
	Verifier *Verifier
	// Now is the clock that certificates are verified by.
	Now func() time.Time
	// Skew tells how far the clock of a peer is ahead of ours, if that was measured. It may be nil.
	Skew func(ID) (time.Duration, bool)
}

const sendRoot, omitRoot = true, false // for [Source.certificate]

// ErrALPN means that the client and the server have no protocol in common.
var ErrALPN = errors.New("no common ALPN protocol")

// Server serves several protocols on one port, told apart by ALPN. A client of
// a mutual protocol must prove who it is and satisfy that protocol's authoriser.
// A client of an anonymous one (enrolment) shows no certificate and is sent the
// whole chain with the root, so that it can compare its pin.
func (t TLS) Server(mutual map[string]Authoriser, anonymous ...string) *tls.Config {
	mutualConfig := t.mutualServer(mutual)
	anonymousConfig := t.anonymousServer(anonymous)
	dispatcher := mutualConfig.Clone()
	dispatcher.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offers := func(alpn string) bool { return slices.Contains(hello.SupportedProtos, alpn) }
		switch {
		case slices.ContainsFunc(mutualConfig.NextProtos, offers):
			return mutualConfig, nil
		case slices.ContainsFunc(anonymous, offers):
			return anonymousConfig, nil
		}
		return nil, fmt.Errorf("%w: the client offers %.100q", ErrALPN, hello.SupportedProtos)
	}
	return dispatcher
}

func (t TLS) mutualServer(authorise map[string]Authoriser) *tls.Config {
	c := baseConfig()
	c.NextProtos = slices.AppendSeq(c.NextProtos, maps.Keys(authorise))
	slices.Sort(c.NextProtos)
	c.ClientAuth = tls.RequireAnyClientCert
	c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return t.Source.certificate(omitRoot) }
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		check := authorise[cs.NegotiatedProtocol]
		if check == nil {
			return fmt.Errorf("%w: %.40q", ErrALPN, cs.NegotiatedProtocol)
		}
		return t.verify(cs, check)
	}
	return c
}

func (t TLS) anonymousServer(alpns []string) *tls.Config {
	c := baseConfig()
	c.NextProtos = alpns
	c.ClientAuth = tls.NoClientCert
	c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return t.Source.certificate(sendRoot) }
	return c
}

// Client dials one protocol and accepts only servers that authorise admits.
func (t TLS) Client(alpn string, authorise Authoriser) *tls.Config {
	c := clientConfig(alpn, func(cs tls.ConnectionState) error { return t.verify(cs, authorise) })
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return t.Source.certificate(omitRoot) }
	return c
}

func (t TLS) verify(cs tls.ConnectionState, authorise Authoriser) error {
	id, err := t.Verifier.VerifyPeer(cs, t.Now())
	if err != nil {
		return t.withSkew(err, cs)
	}
	return authorise(id)
}

func (t TLS) withSkew(err error, cs tls.ConnectionState) error {
	if _, isTimeError := errors.AsType[*TimeError](err); !isTimeError || t.Skew == nil {
		return err
	}
	id, _ := checkLeaf(cs.PeerCertificates[0]) // VerifyPeer has already accepted the leaf
	skew, measured := t.Skew(id)
	switch {
	case !measured:
		return err
	case skew < 0:
		return fmt.Errorf("%w; the peer's clock was measured to be %s behind this one", err, brief.About(-skew))
	}
	return fmt.Errorf("%w; the peer's clock was measured to be %s ahead of this one", err, brief.About(skew))
}

// PeerID returns the peer's identity after a mutual handshake. It does not verify the chain, so the connection must use a
// TLS configuration from this package.
func PeerID(cs tls.ConnectionState) (ID, error) {
	if !cs.HandshakeComplete || len(cs.PeerCertificates) == 0 {
		return ID{}, errors.New("connection has no authenticated peer")
	}
	return checkLeaf(cs.PeerCertificates[0])
}

func baseConfig() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true}
}

// clientConfig disables Go's own verification, which requires a host name that a SPIFFE peer may
// not have. verify replaces all of it.
func clientConfig(alpn string, verify func(tls.ConnectionState) error) *tls.Config {
	c := baseConfig()
	c.NextProtos = []string{alpn}
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		if cs.NegotiatedProtocol != alpn {
			return fmt.Errorf("%w: the server does not speak %q; check the address and port", ErrALPN, alpn)
		}
		return verify(cs)
	}
	return c
}
