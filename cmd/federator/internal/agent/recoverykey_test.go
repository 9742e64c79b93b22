package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/cli"
)

// init reuses an existing key file. So RecipientIn must distinguish a missing file, a saved key and other content, which may be a
// secret.
func TestRecoveryKeyFileIsReused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "recovery.key")
	if none, err := RecipientIn(&cli.App{}, path); err != nil || none != "" {
		t.Errorf("expected no recipient and no error for a missing file, found %q, %v", none, err)
	}
	saved, err := SaveRecoveryKey(path)
	if err != nil {
		t.Fatal(err)
	}
	if loaded, err := RecipientIn(&cli.App{}, path); err != nil || loaded != saved || !strings.HasPrefix(saved, "age1") {
		t.Errorf("expected %q, found %q, %v", saved, loaded, err)
	}
	if err := os.WriteFile(path, []byte("something else"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := RecipientIn(&cli.App{}, path); err == nil ||
		!strings.Contains(err.Error(), "expected a key of federator recovery-key") || strings.Contains(err.Error(), "something else") {
		t.Errorf("expected an error that does not quote the file, found %v", err)
	}
}
