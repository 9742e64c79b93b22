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

	"golang.org/x/sys/unix"

	"github.com/federator/federator/internal/host/files"
)

// The files of a directory.
const (
	CertificateFile = "svid.pem"
	KeyFile         = "key.pem"
	BundleFile      = "bundle.pem"

	// These files are written only with [Format.PKCS12].
	KeyStoreFile   = "svid.p12"
	TrustStoreFile = "bundle.p12"
)

const (
	currentLink   = "..data"     // the symbolic link to the version in use
	nextLink      = "..data-new" // the new link, until it is renamed to currentLink
	versionPrefix = "..svid-"    // the prefix of each version's directory
	reloadMarker  = "..reload"   // exists in a version until the workload has been reloaded
	failureFile   = "..error"    // exists in a version while its renewal fails, and holds the last error
)

// maxFile limits the size of a file that is read back from the directory, in bytes.
const maxFile = 1 << 20

// errCleanup reports that the new files are in place, but an old version could not be removed.
var errCleanup = errors.New("could not remove an old version of the files")

// Bundle holds a workload's certificate, key and trusted roots.
type Bundle struct {
	// Chain is leaf, intermediate and, perhaps, root in DER.
	Chain [][]byte
	Key   crypto.Signer
	Roots []*x509.Certificate
	// Upstream has the certificates that link the chain to an upstream CA, if there is one; see [identity.Verifier.Upstream].
	Upstream [][]byte
}

// Sent is the chain that the workload sends to its peers: the leaf, the intermediate and Upstream.
func (b Bundle) Sent() [][]byte { return slices.Concat(b.Chain[:min(2, len(b.Chain))], b.Upstream) }

// Write replaces the files in dir, which it creates if necessary (mode 0755). A crash leaves
// either the old files or the new ones. Write fails rather than overwrite files that it did
// not create. An unchanged file keeps its inode and its modification time.
func Write(dir string, b Bundle) error { return write(dir, b, Format{}) }

// write puts all files into a new subdirectory, a "version". The names in dir are symbolic links through currentLink, so one rename
// of that link replaces them all. more has extra files for the version, which get no link in dir.
func write(dir string, b Bundle, format Format, more ...file) error {
	format = formatIn(dir, format)
	contents, err := format.encode(b)
	if err != nil {
		return err
	}
	if err := prepare(dir, format); err != nil {
		return err
	}
	version, err := writeVersion(dir, append(contents, more...), format.Owner)
	if err != nil {
		return err
	}
	previousVersion, _ := os.Readlink(filepath.Join(dir, currentLink)) // the link does not exist before the first write
	if err := link(dir, filepath.Base(version), format.names()); err != nil {
		return errors.Join(err, os.RemoveAll(version))
	}
	if err := clean(dir, filepath.Base(version), previousVersion); err != nil {
		return fmt.Errorf("%w: %w", errCleanup, err)
	}
	return nil
}

// formatIn returns format, with PKCS12 set if dir already has those files. A JVM may be reading them, so they must stay current.
func formatIn(dir string, format Format) Format {
	if target, _ := os.Readlink(filepath.Join(dir, KeyStoreFile)); target == filepath.Join(currentLink, KeyStoreFile) {
		format.PKCS12 = true
	}
	return format
}

// prepare creates the directory, and reports what would prevent writing to it.
func prepare(dir string, format Format) error {
	if err := files.MakePublicDir(dir); err != nil {
		return err
	}
	if err := unix.Faccessat(unix.AT_FDCWD, dir, unix.W_OK, unix.AT_EACCESS); errors.Is(err, unix.EROFS) || errors.Is(err, unix.EACCES) {
		return &fs.PathError{Op: "write to", Path: dir, Err: err}
	}
	for _, name := range format.names() {
		if info, err := os.Lstat(filepath.Join(dir, name)); err == nil && info.Mode()&fs.ModeSymlink == 0 {
			return fmt.Errorf("%s was not written by \"federator svid\"; use a dedicated directory", filepath.Join(dir, name))
		}
	}
	return nil
}

// hasFiles reports false if one of the files was removed or emptied.
func hasFiles(dir string, format Format) bool {
	return !slices.ContainsFunc(format.names(), func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, name))
		return errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0
	})
}

// writeVersion writes the files into a new directory below dir.
func writeVersion(dir string, contents []file, owner *Owner) (_ string, err error) {
	version, err := os.MkdirTemp(dir, versionPrefix)
	if err != nil {
		return "", err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(version))
		}
	}()
	// The key has its own mode. The other files are world-readable.
	if err := os.Chmod(version, 0o755); err != nil {
		return version, err
	}
	// Unchanged files are hard-linked first, so that writing the others syncs the directory for them too. That also keeps the
	// modification time of a pending reload's marker file, which [CheckOptions.Check] reads.
	contents = slices.DeleteFunc(contents, func(f file) bool {
		old := filepath.Join(dir, currentLink, f.name)
		unchanged := f.mode == publicMode && files.Matches(old, f.content, f.mode)
		return unchanged && os.Link(old, filepath.Join(version, f.name)) == nil // if linking fails, the file is written below
	})
	for _, f := range contents {
		path := filepath.Join(version, f.name)
		if err := files.Replace(path, f.content, f.mode); err != nil {
			return version, err
		}
		if owner != nil && f.mode == secretMode {
			if err := os.Lchown(path, owner.UID, -1); err != nil {
				return version, fmt.Errorf("change the owner of the key to user %d: %w; run the command as root or as that user", owner.UID, err)
			}
		}
	}
	return version, nil
}

// link makes a version the current one. If it fails, the previous version remains current.
func link(dir, version string, names []string) error {
	for _, name := range names {
		target := filepath.Join(currentLink, name)
		if old, err := os.Readlink(filepath.Join(dir, name)); err == nil && old == target {
			continue
		}
		if err := replaceLink(dir, target, name+"-new", name); err != nil {
			return err
		}
	}
	return replaceLink(dir, version, nextLink, currentLink)
}

func replaceLink(dir, target, temporary, name string) error {
	made := filepath.Join(dir, temporary)
	if err := os.Remove(made); err != nil && !errors.Is(err, fs.ErrNotExist) { // a crash may have left the link behind
		return err
	}
	if err := os.Symlink(target, made); err != nil {
		return err
	}
	return os.Rename(made, filepath.Join(dir, name))
}

// clean removes all versions except the current and the previous one, which a reader may still
// be using. That includes versions left by a crash.
func clean(dir string, keep ...string) error {
	all, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var errs []error
	for _, f := range all {
		if strings.HasPrefix(f.Name(), versionPrefix) && !slices.Contains(keep, f.Name()) {
			errs = append(errs, os.RemoveAll(filepath.Join(dir, f.Name())))
		}
	}
	return errors.Join(errs...)
}
