package files

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/federator/federator/test/support/must"
)

// A failed Replace leaves the directory as it was, without a temporary file.
func TestReplaceKeepsOldFileOnFailure(t *testing.T) {
	dir := t.TempDir()
	if err := Replace(filepath.Join(dir, "missing", "file"), nil, 0o600); err == nil {
		t.Fatal("wrote into a folder that does not exist")
	}
	// A folder cannot be replaced by a file.
	must.OK(t, os.Mkdir(filepath.Join(dir, "taken"), 0o700))
	if err := Replace(filepath.Join(dir, "taken"), []byte("x"), 0o600); err == nil {
		t.Fatal("a folder was replaced")
	}
	if left := must.Get(os.ReadDir(dir)); len(left) != 1 {
		t.Fatalf("files left over: %v", left)
	}
}
