//go:build e2e

package traffic

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/must"
)

// readBundle returns the files of a support bundle. Profiles are compressed, and are unpacked too.
func readBundle(s *scenario, path string) map[string][]byte {
	unpack := func(data []byte) []byte {
		reader, err := gzip.NewReader(bytes.NewReader(data))
		must.OK(s, err)
		data, err = io.ReadAll(reader)
		must.OK(s, err)
		return data
	}
	data, err := os.ReadFile(path)
	must.OK(s, err)
	files, archive := map[string][]byte{}, tar.NewReader(bytes.NewReader(unpack(data)))
	for header, err := archive.Next(); err != io.EOF; header, err = archive.Next() {
		must.OK(s, err)
		content, err := io.ReadAll(archive)
		must.OK(s, err)
		if strings.HasSuffix(header.Name, ".pprof") {
			content = unpack(content)
		}
		files[strings.TrimPrefix(header.Name, "federator-debug/")] = content
	}
	return files
}

// privateKeys returns a stretch of each private key in a directory, in the encodings that it could leak in.
func privateKeys(s *scenario, dir string) (secrets []string) {
	must.OK(s, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || strings.HasSuffix(path, ".db") {
			return nil // the running replica may have removed a temporary file
		}
		rest, _ := os.ReadFile(path)
		for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
			if strings.Contains(block.Type, "PRIVATE KEY") {
				scalar := block.Bytes[36:48] // in PKCS #8, and on a boundary of base64
				secrets = append(secrets, string(scalar), hex.EncodeToString(scalar), base64.StdEncoding.EncodeToString(scalar))
			}
		}
		return nil
	}))
	return secrets
}

func TestASupportBundleHoldsNoSecret(t *testing.T) {
	s := newScenario(t)
	s.export("west", "shop", s.server("west"))
	s.apply("west", routeYAML("HTTPRoute", "shop", `
- matches: [{headers: [{name: x-key, value: hunter2-match}], queryParams: [{name: key, value: hunter2-query}]}]
  filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: authorization, value: Bearer hunter2-set}]}}]
  backendRefs: [{name: shop, port: 8080}]`))
	s.apply("west", `{apiVersion: federator.dev/v1alpha1, kind: DrillSchedule, metadata: {name: $NS}, spec: {kind: evacuate, suspend: true, at: ["03:00"], shape: {ramp: 10s, hold: 1m, return: 10s},
  scope: {region: south, service: $NS/shop}, alarms: [{name: hook, url: "http://127.0.0.1:1/hunter2-path?token=hunter2-token"}]}}`)
	token := strings.TrimSpace(s.run("west", "token", "create").Out)
	keys := append(privateKeys(s, s.replica("west").Dir), privateKeys(s, s.svid("west", "client"))...)
	if len(keys) < 6 || len(token) < 40 {
		t.Fatalf("expected the keys of the replica and of a workload, and a token; found %d keys and %q", len(keys)/3, token)
	}
	secrets := append(keys, token[len(token)-24:], token[len(token)/2:][:24], "hunter2", "PRIVATE KEY", "AGE-SECRET-KEY")

	path := filepath.Join(t.TempDir(), "bundle.tar.gz")
	s.run("west", "debug", path, "--cpu-profile", "100ms", "--timeout", patience.String()) // a slow part would be left out
	files := readBundle(s, path)
	for name, want := range map[string]string{
		"status.json": "east", "check.json": "{", "config.json": "dataDir", "metrics.txt": "federator_state_leader 1", "audit.json": "token",
		"objects/httproutes.json": "authorization", "objects/drillschedules.json": "http://127.0.0.1:1/REDACTED",
		"profiles/cpu.pprof": "nanoseconds", "profiles/heap.pprof": "inuse_space", "profiles/goroutine.pprof": "raft",
	} {
		if !bytes.Contains(files[name], []byte(want)) {
			t.Errorf("expected %q in %s; missing parts: %s", want, name, files["missing.txt"])
		}
	}
	for name, content := range files {
		for _, secret := range secrets {
			if bytes.Contains(content, []byte(secret)) {
				t.Errorf("%s holds the secret %q", name, secret)
			}
		}
	}
	if again := s.try("west", "", "debug", path); !strings.Contains(again.Err, "exists already") {
		t.Errorf("expected an existing bundle to be kept, found %+v", again)
	}
}
