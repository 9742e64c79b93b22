package svid

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/federator/federator/identity"
)

// The files of a directory.
const (
	CertificateFile = "svid.pem"
	KeyFile         = "key.pem"
	BundleFile      = "bundle.pem"

	// With [Format.PKCS12].
	KeyStoreFile   = "svid.p12"
	TrustStoreFile = "bundle.p12"
)

const (
	current  = "..data"     // links to the version in use
	next     = "..data-new" // is renamed to it
	versions = "..svid-"    // begins the name of a version
	unloaded = "..reload"   // is in a version until the workload was told of it
)

// Bundle is what is written.
type Bundle struct {
	// Chain is leaf, intermediate and, perhaps, root in DER.
	Chain [][]byte
	Key   crypto.Signer
	Roots []*x509.Certificate
	// Upstream is what [identity.Verifier.Upstream] has for the chain.
	Upstream [][]byte
}

// Sent is the chain that the workload sends to its peers.
func (b Bundle) Sent() [][]byte { return slices.Concat(b.Chain[:min(2, len(b.Chain))], b.Upstream) }

// Write replaces what is in dir, which it makes if need be (mode 0755). A crash
// leaves either the old files or the new ones. Files of the same names that Write
// did not make are left alone, which is an error.
func Write(dir string, b Bundle) error { return write(dir, b, Format{}) }

func write(dir string, b Bundle, format Format, more ...file) error {
	// A run without the flag must not take the stores from a JVM that reads them.
	if target, _ := os.Readlink(filepath.Join(dir, KeyStoreFile)); target == filepath.Join(current, KeyStoreFile) {
		format.PKCS12 = true
	}
	files, err := format.encode(b)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, name := range format.names() {
		if info, err := os.Lstat(filepath.Join(dir, name)); err == nil && info.Mode()&fs.ModeSymlink == 0 {
			return fmt.Errorf("%s is not a file of \"federator svid\"; give a directory of its own", filepath.Join(dir, name))
		}
	}
	version, err := writeVersion(dir, append(files, more...), format.Owner)
	if err != nil {
		return err
	}
	before, _ := os.Readlink(filepath.Join(dir, current)) // none at first
	if err := link(dir, filepath.Base(version), format.names()); err != nil {
		return errors.Join(err, os.RemoveAll(version))
	}
	return clean(dir, filepath.Base(version), before)
}

// writeVersion writes the files into a new directory below dir.
func writeVersion(dir string, files []file, owner *Owner) (_ string, err error) {
	version, err := os.MkdirTemp(dir, versions)
	if err != nil {
		return "", err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(version))
		}
	}()
	// The key has a mode of its own; the rest is for everybody.
	if err := os.Chmod(version, 0o755); err != nil {
		return version, err
	}
	for _, f := range files {
		path := filepath.Join(version, f.name)
		if err := identity.WriteFile(path, f.content, f.mode); err != nil {
			return version, err
		}
		if owner != nil && f.mode == secret {
			if err := os.Lchown(path, owner.UID, -1); err != nil {
				return version, fmt.Errorf("give the key to user %d: %w; run this as root, or as that user", owner.UID, err)
			}
		}
	}
	return version, nil
}

// link makes a version the current one, in its last step: if it fails, the one before stays.
func link(dir, version string, names []string) error {
	for _, name := range names {
		target := filepath.Join(current, name)
		if old, err := os.Readlink(filepath.Join(dir, name)); err == nil && old == target {
			continue
		}
		if err := replaceLink(dir, target, name+"-new", name); err != nil {
			return err
		}
	}
	return replaceLink(dir, version, next, current)
}

func replaceLink(dir, target, temporary, name string) error {
	made := filepath.Join(dir, temporary)
	if err := os.Remove(made); err != nil && !errors.Is(err, fs.ErrNotExist) { // of a crash
		return err
	}
	if err := os.Symlink(target, made); err != nil {
		return err
	}
	return os.Rename(made, filepath.Join(dir, name))
}

// clean removes every version but the current one and the one before, which somebody
// may be reading who has followed the link already; also those that a crash left.
func clean(dir string, but ...string) error {
	all, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var errs []error
	for _, f := range all {
		if strings.HasPrefix(f.Name(), versions) && !slices.Contains(but, f.Name()) {
			errs = append(errs, os.RemoveAll(filepath.Join(dir, f.Name())))
		}
	}
	return errors.Join(errs...)
}
