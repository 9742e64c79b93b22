package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

// tlsConfig returns how a check speaks TLS; nil if it does not.
func tlsConfig(t *Target) (*tls.Config, error) {
	d := &t.Check.Detail
	if !d.TLS {
		return nil, nil
	}
	name := serverName(t)
	var roots *x509.CertPool // nil: those of the machine
	if d.CA != "" {
		roots = x509.NewCertPool()
		if !roots.AppendCertsFromPEM([]byte(d.CA)) {
			return nil, errors.New("expected certificates in the CA of the check, found none")
		}
	}
	return &tls.Config{
		ServerName: name,
		// VerifyConnection verifies the certificate instead, with clearer errors.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if d.SkipVerify {
				return nil
			}
			return verify(s.PeerCertificates, name, roots)
		},
	}, nil
}

// serverName is the name that the certificate must have.
func serverName(t *Target) string {
	host, _, err := net.SplitHostPort(t.Check.Host)
	if err != nil {
		host = strings.Trim(t.Check.Host, "[]")
	}
	address, _, _ := net.SplitHostPort(t.Address)
	return cmp.Or(t.Check.Detail.ServerName, host, address)
}

// verify checks a chain as package tls does.
func verify(chain []*x509.Certificate, name string, roots *x509.CertPool) error {
	if len(chain) == 0 {
		return errors.New("expected a certificate, found none")
	}
	options := x509.VerifyOptions{DNSName: name, Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: time.Now()}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(options)
	var invalid x509.CertificateInvalidError
	var otherName x509.HostnameError
	var unknown x509.UnknownAuthorityError
	var none x509.SystemRootsError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && options.CurrentTime.Before(invalid.Cert.NotBefore):
		return fmt.Errorf("expected a certificate that is valid now, found %s, valid from %s: %w", subject(invalid.Cert), invalid.Cert.NotBefore.Format(time.RFC3339), err)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Errorf("expected a certificate that is valid now, found %s, expired at %s: %w", subject(invalid.Cert), invalid.Cert.NotAfter.Format(time.RFC3339), err)
	case errors.As(err, &otherName):
		return fmt.Errorf("expected a certificate for %s, found %s; set serverName in the check to expect another name", name, subject(chain[0]))
	case errors.As(err, &unknown), errors.As(err, &none):
		return fmt.Errorf("expected a certificate of a known CA, found %s, signed by %q; set caFile in the check to trust that CA: %w", subject(chain[0]), chain[len(chain)-1].Issuer, err)
	}
	return err
}

// subject names a certificate by what it is for.
func subject(c *x509.Certificate) string {
	names := append([]string(nil), c.DNSNames...)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return fmt.Sprintf("one for no name (%q)", c.Subject)
	}
	const most = 3
	if len(names) > most {
		names = append(names[:most], fmt.Sprintf("%d more", len(names)-most))
	}
	return "one for " + strings.Join(names, ", ")
}

// handshake speaks TLS on a connection that is there, if the check does.
func handshake(ctx context.Context, conn net.Conn, config *tls.Config) error {
	if config == nil {
		return nil
	}
	return explainTLSError(tls.Client(conn, config).HandshakeContext(ctx))
}

// explainTLSError adds the most common cause to the error of a handshake that fails at once.
func explainTLSError(err error) error {
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return fmt.Errorf("expected TLS, found a response that is not TLS (the port may use plaintext): %w", err)
	}
	return err
}
