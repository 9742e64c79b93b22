package replica

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/await"
)

// Init gets only the public half (the recipient) of a recovery key. The private half must decrypt the root and the spare root,
// but no other secret, and must not be in the data directory.
func TestInitWithRecoveryRecipient(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		secret, recipient, err := NewRecoveryKey()
		if err != nil {
			t.Fatal(err)
		}
		p := newPlace(t, "us-west", "a")
		result, err := Init(InitOptions{Place: p, TrustDomain: "test.example", RecoveryRecipient: recipient})
		if err != nil {
			t.Fatal(err)
		}
		if result.RecoveryKey != "" || result.RecoveryRecipient != recipient {
			t.Errorf("expected no key and the recipient that was given, found %d bytes of a key and %q", len(result.RecoveryKey),
				result.RecoveryRecipient)
		}

		// Try the key on each secret that Init has stored for the first start.
		founding, err := datadir.Dir(p.DataDir).Founding()
		if err != nil {
			t.Fatal(err)
		}
		key, err := identity.ParseSealKey(secret)
		if err != nil {
			t.Fatal(err)
		}
		opened := 0
		for _, s := range founding.Secrets.Secrets {
			isRoot := s.Name == keystore.SecretRoot || strings.HasPrefix(s.Name, keystore.SecretSpare)
			if _, err := identity.Unseal(s.Blob, key); (err == nil) != isRoot {
				t.Errorf("%s: expected the recovery key to open the roots and nothing else, found %v", s.Name, err)
			} else if err == nil {
				opened++
			}
		}
		if opened != 2 {
			t.Errorf("expected the root and the spare among %d secrets, found %d", len(founding.Secrets.Secrets), opened)
		}

		// Search the data directory for the key.
		_ = filepath.Walk(p.DataDir, func(path string, info os.FileInfo, err error) error {
			if err == nil && info.Mode().IsRegular() {
				if b, err := os.ReadFile(path); err != nil || strings.Contains(string(b), secret) {
					t.Errorf("%s: holds the recovery key, or cannot be read: %v", path, err)
				}
			}
			return nil
		})

		// The running replica can use the root, and the recovery key also decrypts the copy in its Raft state.
		a := start(t, p, noServices)
		await.True(t, waitTimeout, "the founder to hold the root", func() bool {
			return a.authority.HoldsRoot() && len(a.region.Secrets()) > 0
		})
		a.region.Read(func(s *state.State) {
			found, ok := s.Secret(keystore.SecretRoot)
			if !ok {
				t.Fatal("the state holds no root")
			}
			if _, err := identity.Unseal(found.Blob, key); err != nil {
				t.Errorf("the root that the region keeps: %v", err)
			}
		})
	})
}

func TestInitRejectsInvalidRecoveryRecipient(t *testing.T) {
	p := newPlace(t, "us-west", "a")
	_, err := Init(InitOptions{Place: p, TrustDomain: "test.example", RecoveryRecipient: "age1nonsense"})
	if err == nil || !strings.Contains(err.Error(), "federator recovery-key") {
		t.Errorf("expected an error that names federator recovery-key, found %v", err)
	}
	if left, err := os.ReadDir(p.DataDir); err != nil || len(left) > 0 {
		t.Errorf("expected an empty directory, found %v, %v", left, err)
	}
}
