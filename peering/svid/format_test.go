package svid

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/federator/federator/test/support/must"
)

// The keeper runs twice with each format. The first run must fetch a certificate, because the files do not have that format yet. The
// second must keep it.
func TestNewFormatIsWrittenAtOnceAndOnlyOnce(t *testing.T) {
	dir, owner := t.TempDir(), &Owner{UID: os.Getuid()}
	formats := []Format{{}, {PKCS12: true}}
	if owner.UID == 0 {
		owner.UID = 65534 // nobody; only root can give files to another user
		formats = append(formats, Format{PKCS12: true, Owner: owner})
	}
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		k := a.keeper(dir)
		for _, format := range formats {
			k.Format = format
			runFor(t, k, time.Minute)
			runFor(t, k, time.Minute)
			if a.issued.Swap(0) != 1 {
				t.Errorf("%+v: expected one certificate in two runs", k.Format)
			}
		}
		k.Format.PKCS12 = false // the stores stay, and are renewed
		runFor(t, k, time.Hour)
	})
	// Both files with the key are private to the owner, and the key store has the latest certificate.
	for _, name := range []string{KeyFile, KeyStoreFile} {
		info, err := os.Stat(filepath.Join(dir, name))
		must.OK(t, err)
		if uid := int(info.Sys().(*syscall.Stat_t).Uid); info.Mode() != 0o600 || uid != owner.UID {
			t.Errorf("%s: expected it for user %d alone, found %s of %d", name, owner.UID, info.Mode(), uid)
		}
	}
	store, err := os.ReadFile(filepath.Join(dir, KeyStoreFile))
	must.OK(t, err)
	_, stored, intermediates, err := pkcs12.DecodeChain(store, StorePassword)
	must.OK(t, err)
	if leaf, err := Load(dir, web()); !stored.Equal(leaf) || len(intermediates) != 1 {
		t.Errorf("expected the chain of %s in the key store, found %s with %d CAs; %v",
			CertificateFile, stored.Subject, len(intermediates), err)
	}
}
