package upstreamca

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/pemfile"
)

// CA certifies roots, wherever its key is.
type CA struct {
	// Chain is its certificate and the parents of that.
	Chain []*x509.Certificate
	Key   crypto.Signer
}

// Sign answers the request of a root, and returns the certificate and its parents in DER.
func (ca CA) Sign(request *x509.CertificateRequest, ttl time.Duration, now time.Time) ([][]byte, error) {
	if len(request.URIs) != 1 {
		return nil, fmt.Errorf("expected a request of federator ca csr, which names one trust domain, found %d URIs", len(request.URIs))
	}
	if id, err := identity.ParseID(request.URIs[0]); err != nil || id.Kind != identity.Authority {
		return nil, fmt.Errorf("expected a request of federator ca csr, which names a trust domain, found %.200q", request.URIs[0])
	}
	if err := checkCA(ca.Chain[0], 2, false, now); err != nil {
		return nil, fmt.Errorf("the CA %.200q: %w", ca.Chain[0].Subject, err)
	}
	template := caTemplate(1, ttl, now)
	template.RawSubject, template.URIs = request.RawSubject, request.URIs
	if end := ca.Chain[0].NotAfter; end.Before(template.NotAfter) {
		template.NotAfter = end
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Chain[0], request.PublicKey, ca.Key)
	return append([][]byte{der}, identity.DER(ca.Chain)...), err
}

func caTemplate(pathLength int, ttl time.Duration, now time.Time) *x509.Certificate {
	return &x509.Certificate{
		NotBefore: now.Add(-identity.Backdate), NotAfter: now.Add(ttl),
		BasicConstraintsValid: true, IsCA: true, MaxPathLen: pathLength, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
}

// The files of an offline root.
const RootFile, sealedFile = "root.pem", "root.sealed"

// NewOffline makes a root in a directory, with its key sealed to a recipient. It overwrites none.
func NewOffline(dir, name, recipient string, ttl time.Duration, now time.Time) error {
	for _, file := range []string{RootFile, sealedFile} {
		if _, err := os.Lstat(filepath.Join(dir, file)); !errors.Is(err, fs.ErrNotExist) {
			return errors.Join(fmt.Errorf("expected a directory without a root, found %s; choose another directory", filepath.Join(dir, file)), err)
		}
	}
	key, err := identity.NewKey()
	if err != nil {
		return err
	}
	template := caTemplate(2, ttl, now)
	template.Subject = pkix.Name{CommonName: name}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	plain, keyErr := identity.MarshalKey(key)
	defer clear(plain)
	sealed, err := identity.Seal(plain, recipient)
	if err := errors.Join(certErr, keyErr, err, os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	if err := files.Replace(filepath.Join(dir, sealedFile), sealed, 0o600); err != nil {
		return err
	}
	return files.Replace(filepath.Join(dir, RootFile), identity.PEM(cert), 0o644)
}

// OpenOffline opens what [NewOffline] made.
func OpenOffline(dir string, with *identity.SealKey) (ca CA, err error) {
	text, certErr := os.ReadFile(filepath.Join(dir, RootFile))
	sealed, err := os.ReadFile(filepath.Join(dir, sealedFile))
	if err := errors.Join(certErr, err); err != nil {
		return ca, fmt.Errorf("expected the directory of federator ca offline-root: %w", err)
	}
	if ca.Chain, err = pemfile.Certificates(text); err != nil {
		return ca, fmt.Errorf("%s: %w", filepath.Join(dir, RootFile), err)
	}
	plain, err := identity.Unseal(sealed, with)
	if errors.Is(err, identity.ErrNotRecipient) {
		return ca, fmt.Errorf("expected the key that the root in %s was created with, found the key of %s", dir, with.Recipient())
	} else if err != nil {
		return ca, err
	}
	defer clear(plain)
	ca.Key, err = identity.ParseKey(plain)
	return ca, err
}
