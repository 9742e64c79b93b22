package svid

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/federator/federator/identity"
)

// slowReload is how long a workload may go untold of new files before [Check] minds.
const slowReload = time.Minute

// Load returns the certificate in dir if it is for the identity and has its key;
// nil if there is none.
func Load(dir string, id identity.ID) (*x509.Certificate, error) {
	leaf, _, err := load(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil && leaf.URIs[0].String() != id.String() {
		return nil, fmt.Errorf("the certificate in %s is of %v: expected %s", dir, leaf.URIs, id)
	}
	return leaf, err
}

// Check returns the certificate in dir, or why a workload cannot do with it.
func Check(dir string, now time.Time) (*x509.Certificate, error) {
	const advice = `see whether "federator svid ... --renew" runs, and read its log`
	leaf, version, err := load(dir)
	if err != nil {
		return nil, fmt.Errorf("%w; expected the --out of \"federator svid\", and to be the user who has its key", err)
	}
	if now.After(leaf.NotAfter) {
		return nil, fmt.Errorf("the certificate in %s ended at %s; %s", dir, leaf.NotAfter.Format(time.RFC3339), advice)
	}
	if mark, err := os.Stat(filepath.Join(version, unloaded)); err == nil && now.Sub(mark.ModTime()) > slowReload {
		return nil, fmt.Errorf("no reload has succeeded since %s was written at %s; %s", dir, mark.ModTime().UTC().Format(time.RFC3339), advice)
	}
	return leaf, nil
}

func load(dir string) (leaf *x509.Certificate, version string, err error) {
	version = versionIn(dir)
	pair, err := tls.LoadX509KeyPair(filepath.Join(version, CertificateFile), filepath.Join(version, KeyFile))
	if err != nil {
		return nil, "", fmt.Errorf("the certificate in %s: %w", dir, err)
	}
	if len(pair.Leaf.URIs) != 1 {
		return nil, "", fmt.Errorf("the certificate in %s is of %v: expected one SPIFFE ID", dir, pair.Leaf.URIs)
	}
	return pair.Leaf, version, nil
}

// versionIn returns the directory of the current version, whose files no renewal changes; dir
// itself if the certificate there is no link.
func versionIn(dir string) string {
	if _, err := os.Readlink(filepath.Join(dir, CertificateFile)); err == nil {
		if version, err := filepath.EvalSymlinks(filepath.Join(dir, current)); err == nil {
			return version
		}
	}
	return dir
}
