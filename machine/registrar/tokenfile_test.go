package registrar

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestATokenThatWasNeverRedeemedDoesNotCountAsTheMachines(t *testing.T) {
	base := t.TempDir()
	write := func(id, file string) string {
		dir := filepath.Join(base, id)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, file), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	redeemed := write("0123456789abcdef", "machine.json")
	write("fedcba9876543210", "key.pem")
	if state, err := StateBelow(base, nil); state != redeemed {
		t.Errorf("got %q, %v; want %s", state, err, redeemed)
	}
	second := write("fedcba9876543210", "machine.json")
	if _, err := StateBelow(base, nil); err == nil || !strings.Contains(err.Error(), redeemed+", "+second) {
		t.Errorf("got %v, want an error that lists both directories", err)
	}
}
