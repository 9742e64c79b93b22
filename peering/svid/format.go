package svid

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/federator/federator/identity"
)

// StorePassword is the password of the PKCS #12 files, which the JVM requires. It is not
// secret: the file mode protects the key, as it does for the PEM file.
const StorePassword = "changeit"

// Format selects the files to write, and their owner. The zero value writes PEM files for the current user.
type Format struct {
	// PKCS12 adds a key store and a trust store for the JVM.
	PKCS12 bool
	Owner  *Owner
}

// Owner is the only user who may read the key.
type Owner struct{ UID int }

type file struct {
	name    string
	content []byte
	mode    fs.FileMode
}

// PostgreSQL and its clients refuse a key that a group may read.
const publicMode, secretMode fs.FileMode = 0o644, 0o600

func (f Format) names() []string {
	names := []string{CertificateFile, KeyFile, BundleFile}
	if f.PKCS12 {
		names = append(names, KeyStoreFile, TrustStoreFile)
	}
	return names
}

func (f Format) encode(b Bundle) ([]file, error) {
	key, err := identity.MarshalKey(b.Key)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	b.Chain = b.Sent() // the chain that peers receive: without the root, and with any upstream certificates
	files := []file{
		{CertificateFile, identity.PEM(b.Chain...), publicMode},
		{KeyFile, identity.KeyPEM(key), secretMode},
		{BundleFile, identity.PEM(identity.DER(b.Roots)...), publicMode},
	}
	if !f.PKCS12 {
		return files, nil
	}
	stores, err := javaStores(b)
	return append(files, stores...), err
}

func javaStores(b Bundle) ([]file, error) {
	chain, err := identity.ParseCertificates(b.Chain)
	if err != nil {
		return nil, err
	}
	keys, err := pkcs12.Modern2023.Encode(b.Key, chain[0], chain[1:], StorePassword)
	if err != nil {
		return nil, err
	}
	// Each root needs a unique alias, because the JVM keeps only one entry for each, and roots may share a subject.
	var entries []pkcs12.TrustStoreEntry
	for _, root := range b.Roots {
		entries = append(entries, pkcs12.TrustStoreEntry{Cert: root, FriendlyName: fmt.Sprintf("federator-%.8x", sha256.Sum256(root.Raw))})
	}
	// The salts are derived from the roots, so that the same roots give the same bytes. They protect
	// nothing here: both the content and the password are public.
	salts := rand.NewChaCha8(sha256.Sum256(identity.PEM(identity.DER(b.Roots)...)))
	roots, err := pkcs12.Modern2023.WithRand(salts).EncodeTrustStoreEntries(entries, StorePassword)
	return []file{{KeyStoreFile, keys, secretMode}, {TrustStoreFile, roots, publicMode}}, err
}

// isIn reports whether dir has all files of the format, and the key belongs to f.Owner if that is set.
func (f Format) isIn(dir string) bool {
	for _, name := range f.names() {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil || name == KeyFile && f.Owner != nil && int(info.Sys().(*syscall.Stat_t).Uid) != f.Owner.UID {
			return false
		}
	}
	return true
}
