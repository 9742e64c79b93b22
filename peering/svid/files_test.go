package svid

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"github.com/spiffe/go-spiffe/v2/svid/x509svid"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

func names(t *testing.T, dir string) []string {
	t.Helper()
	all, err := os.ReadDir(dir)
	must.OK(t, err)
	var out []string
	for _, f := range all {
		if !strings.HasPrefix(f.Name(), versionPrefix) {
			out = append(out, f.Name())
			continue
		}
		out = append(out, versionPrefix)
	}
	return out
}

// go-spiffe must load and verify the written files, and only the key may be private to its owner.
func TestFilesAreReadableByOtherSoftware(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	a := newAuthority(t)
	_, err := a.keeper(dir).Once(t.Context())
	must.OK(t, err)
	domain := spiffeid.RequireTrustDomainFromString("acme.example")
	bundle, err := x509bundle.Load(domain, filepath.Join(dir, BundleFile))
	must.OK(t, err)
	svid, err := x509svid.Load(filepath.Join(dir, CertificateFile), filepath.Join(dir, KeyFile))
	must.OK(t, err)
	// The keeper writes the identity web(). Its chain has the leaf and the intermediate.
	if id, _, err := x509svid.Verify(svid.Certificates, bundle); err != nil || id.String() != web().String() || len(svid.Certificates) != 2 {
		t.Errorf("expected %s with a chain of 2, found %s with %d, %v", web(), id, len(svid.Certificates), err)
	}
	// Stat follows currentLink to the directory of the current files.
	for name, want := range map[string]os.FileMode{CertificateFile: 0o644, KeyFile: 0o600, BundleFile: 0o644, currentLink: 0o755} {
		info, err := os.Stat(filepath.Join(dir, name))
		must.OK(t, err)
		if info.Mode().Perm() != want {
			t.Errorf("%s: expected mode %o, found %o", name, want, info.Mode().Perm())
		}
	}
}

// Each certificate is written to a new directory, whose name begins with versionPrefix. Only the current and the previous directory
// may remain, so there is one after the first write, and two from then on. names shortens their names to that prefix.
func TestWriteKeepsCurrentAndPreviousVersion(t *testing.T) {
	dir := t.TempDir()
	k := newAuthority(t).keeper(dir)
	// A crash can leave these behind.
	must.OK(t, os.Mkdir(filepath.Join(dir, versionPrefix+"half"), 0o700))
	must.OK(t, os.Symlink("nowhere", filepath.Join(dir, nextLink)))
	must.OK(t, os.Symlink("nowhere", filepath.Join(dir, KeyFile+"-new")))
	for i := range 4 {
		_, err := k.Once(t.Context())
		must.OK(t, err)
		want := []string{currentLink, versionPrefix, BundleFile, KeyFile, CertificateFile}
		if i > 0 {
			want = slices.Insert(want, 1, versionPrefix)
		}
		if got := names(t, dir); !slices.Equal(got, want) {
			t.Fatalf("expected %v, found %v", want, got)
		}
	}
}

// A concurrent reader must never find a partial or missing file, or a certificate with the wrong key.
func TestWriteIsAtomicForReaders(t *testing.T) {
	dir := t.TempDir()
	k := newAuthority(t).keeper(dir)
	_, err := k.Once(t.Context())
	must.OK(t, err)
	read := func() error {
		version, err := os.Readlink(filepath.Join(dir, currentLink))
		if err != nil {
			return err
		}
		at := filepath.Join(dir, version)
		if _, err = tls.LoadX509KeyPair(filepath.Join(at, CertificateFile), filepath.Join(at, KeyFile)); err != nil {
			return err
		}
		_, err = os.ReadFile(filepath.Join(dir, BundleFile))
		return err
	}
	stop := make(chan struct{})
	var reader sync.WaitGroup
	var reads atomic.Int64
	reader.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
			}
			if err := read(); err != nil {
				t.Error(err)
			}
			reads.Add(1)
		}
	})
	for range 50 {
		_, err := k.Once(t.Context())
		must.OK(t, err)
		// Real renewals are far apart, so one read never spans two of them.
		for before := reads.Load(); reads.Load() == before; {
			runtime.Gosched()
		}
	}
	close(stop)
	reader.Wait()
}

func TestWriteLeavesForeignFilesAlone(t *testing.T) {
	for _, name := range []string{CertificateFile, KeyFile, BundleFile} {
		dir := t.TempDir()
		must.OK(t, os.WriteFile(filepath.Join(dir, name), []byte("mine"), 0o600))
		if _, err := newAuthority(t).keeper(dir).Once(t.Context()); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: expected an error that names the file, found %v", name, err)
		}
		if b, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(b) != "mine" {
			t.Errorf("%s: expected the file to be unchanged, found %q, %v", name, b, err)
		}
	}
}

func TestLoadRequiresMatchingCertificate(t *testing.T) {
	dir := t.TempDir()
	if leaf, err := Load(dir, web()); leaf != nil || err != nil {
		t.Errorf("an empty directory: expected no certificate and no error, found %v, %v", leaf, err)
	}

	// Write a certificate for the identity web() to the directory.
	_, err := newAuthority(t).keeper(dir).Once(t.Context())
	must.OK(t, err)
	if leaf, err := Load(dir, web()); err != nil || leaf == nil || leaf.NotAfter.Before(time.Now()) {
		t.Errorf("expected a valid certificate, found %v, %v", leaf, err)
	}
	if leaf, err := Load(dir, identity.WorkloadID("acme.example", "shop", "api")); err == nil || leaf != nil {
		t.Error("another account's certificate was accepted")
	}
	must.OK(t, os.WriteFile(filepath.Join(dir, KeyFile), []byte("damaged"), 0o600))
	if leaf, err := Load(dir, web()); err == nil || leaf != nil {
		t.Error("a damaged key was accepted")
	}
}
