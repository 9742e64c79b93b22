package identity

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/test/support/must"
)

// A new source has only a key. Once it has a certificate, opening its directory again restores both.
func TestSourceSurvivesARestart(t *testing.T) {
	w := newWorld(t, start)
	dir := filepath.Join(t.TempDir(), "identity")
	s := must.Get(OpenSource(dir))
	if _, err := s.ID(); err == nil {
		t.Fatal("a new source has an ID")
	}
	if s.Leaf() != nil || s.Chain() != nil {
		t.Fatal("a new source has a certificate")
	}
	if !s.NotAfter().IsZero() || s.Valid(start) {
		t.Fatal("a new source has a period of validity")
	}
	const withoutRoot = false
	_, err := s.certificate(withoutRoot)
	wantIs(t, err, ErrNoSVID)
	w.certify(s, w.west, "a", time.Hour, start)

	again := must.Get(OpenSource(dir))
	// The chain has the leaf, the region's CA and the root.
	if !again.key.Equal(s.key) || !bytes.Equal(again.Chain()[0], s.Chain()[0]) || len(again.Chain()) != 3 {
		t.Fatal("the reopened source has another key or chain")
	}
	if id := must.Get(again.ID()); id != ReplicaID(td, "us-west", "a") || !again.NotAfter().Equal(start.Add(time.Hour)) {
		t.Fatalf("expected us-west/a with an hour left, found %s until %s", id, again.NotAfter())
	}
	if !again.Valid(start) || again.Valid(start.Add(2*time.Hour)) {
		t.Fatal("expected the certificate to be valid now, and expired in two hours")
	}
	info := must.Get(os.Stat(filepath.Join(dir, keyFile)))
	if info.Mode().Perm() != 0o600 {
		t.Fatalf("expected the key to have mode 0600, found %v", info.Mode())
	}
	if left := must.Get(os.ReadDir(dir)); len(left) != 2 {
		t.Fatalf("expected only the key and the certificate, found %v", left)
	}
}

func TestOpenSourceReportsAndKeepsDamagedFiles(t *testing.T) {
	w := newWorld(t, start)
	for name, c := range map[string]struct{ file, content, want string }{
		"a broken certificate": {svidFile, "garbage", "remove the file"},
		"a broken key":         {keyFile, "garbage", "put back a copy of it"},
		"an empty key":         {keyFile, "-----BEGIN PRIVATE KEY-----\n-----END PRIVATE KEY-----\n", "key.pem"},
		"an oversized file":    {keyFile, strings.Repeat("x", maxPEM+1), "expected at most"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			w.certify(must.Get(OpenSource(dir)), w.west, "a", time.Hour, start)
			path := filepath.Join(dir, c.file)
			must.OK(t, files.Replace(path, []byte(c.content), 0o600))
			if _, err := OpenSource(dir); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("expected %q, found %v", c.want, err)
			}
			if got := must.Get(os.ReadFile(path)); string(got) != c.content {
				t.Fatal("the damaged file was changed")
			}
		})
	}
}
