//go:build e2e

package servers

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

// exchange is one request over mutual TLS. A preamble goes before it in the clear, and is answered by a byte.
type exchange struct{ address, preamble, request string }

func (e exchange) with(dir string) (answer string, shown *x509.Certificate, err error) {
	pair, roots, err := files(dir)
	if err != nil {
		return "", nil, err
	}
	plain, err := net.Dial("tcp", e.address)
	if err != nil {
		return "", nil, err
	}
	defer plain.Close()
	// The handshake fails if one of these does.
	_ = plain.SetDeadline(time.Now().Add(patience))
	if e.preamble != "" {
		_, _ = io.WriteString(plain, e.preamble)
		_, _ = plain.Read(make([]byte, 1))
	}
	conn := tls.Client(plain, &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true, VerifyConnection: func(cs tls.ConnectionState) error {
		shown = cs.PeerCertificates[0]
		_, err := verify(cs.PeerCertificates, roots)
		return err
	}})
	if _, err := io.WriteString(conn, e.request); err != nil {
		return "", nil, err
	}
	output, err := io.ReadAll(conn)
	return string(output), shown, err
}

func files(dir string) (tls.Certificate, *x509.CertPool, error) {
	version, linkErr := filepath.EvalSymlinks(dir + "/..data")
	pair, pairErr := tls.LoadX509KeyPair(version+"/svid.pem", version+"/key.pem")
	bundle, err := os.ReadFile(version + "/bundle.pem")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(bundle)
	return pair, roots, errors.Join(linkErr, pairErr, err)
}

func verify(chain []*x509.Certificate, roots *x509.CertPool) ([][]*x509.Certificate, error) {
	above := x509.NewCertPool()
	for _, c := range chain[1:] {
		above.AddCert(c)
	}
	return chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: above})
}

// rootOf returns the root above the certificate in dir, in PEM.
func (m *machine) rootOf(dir string) string {
	pair, roots, err := files(dir)
	must.OK(m, err)
	chain, err := identity.ParseCertificates(pair.Certificate)
	must.OK(m, err)
	paths, err := verify(chain, roots)
	must.OK(m, err)
	return string(identity.PEM(paths[0][2].Raw))
}
