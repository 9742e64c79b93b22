package svid

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/files"
)

// Load returns the certificate in dir, or nil if there is none. It fails if the identity is not id or the key does not match.
func Load(dir string, id identity.ID) (*x509.Certificate, error) {
	pair, _, err := load(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case pair.Leaf.URIs[0].String() != id.String():
		return nil, fmt.Errorf("the certificate in %s is of %v: expected %s", dir, pair.Leaf.URIs, id)
	}
	return pair.Leaf, nil
}

func load(dir string) (pair tls.Certificate, version string, err error) {
	version = versionIn(dir)
	chain, chainErr := files.Read(filepath.Join(version, CertificateFile), maxFile)
	key, keyErr := files.Read(filepath.Join(version, KeyFile), maxFile)
	if err = cmp.Or(chainErr, keyErr); err == nil {
		pair, err = tls.X509KeyPair(chain, key)
	}
	if err != nil {
		return pair, "", fmt.Errorf("the certificate in %s: %w", dir, err)
	}
	if len(pair.Leaf.URIs) != 1 {
		return pair, "", fmt.Errorf("the certificate in %s is of %v: expected one SPIFFE ID", dir, pair.Leaf.URIs)
	}
	return pair, version, nil
}

// versionIn returns the directory of the current version, whose files never change. It returns dir itself if the certificate
// is not a symbolic link.
func versionIn(dir string) string {
	if _, err := os.Readlink(filepath.Join(dir, CertificateFile)); err == nil {
		if version, err := filepath.EvalSymlinks(filepath.Join(dir, currentLink)); err == nil {
			return version
		}
	}
	return dir
}
