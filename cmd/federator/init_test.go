package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/agent"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/replica"
)

// fullDisk is a writer that always fails.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

// initArgs returns the arguments that create a trust domain in dir, with its recovery key in the file key. The flags in more
// replace those of the same name.
func initArgs(dir, key string, more ...string) []string {
	return append([]string{"init"}, withDefaults(more,
		"--trust-domain", "acme.example", "--region", "us-west", "--cluster", "west-1", "--name", "a",
		"--peer-address", "127.0.0.1:7443", "--gossip-address", "127.0.0.1:7946", "--data-dir", dir, "--recovery-key-file", key)...)
}

// checkKeyUnsealsRoot checks that the key in a file opens the root of the trust domain that was created in dir.
func checkKeyUnsealsRoot(t *testing.T, dir, keyFile string) {
	t.Helper()
	text, err := os.ReadFile(keyFile)
	if err != nil {
		t.Fatalf("the new trust domain's recovery key: %v", err)
	}
	key, err := identity.ParseSealKey(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatalf("the new trust domain's recovery key: %d bytes, %v", len(text), err)
	}
	written, err := os.ReadFile(filepath.Join(dir, "founding.json"))
	if err != nil {
		t.Fatal(err)
	}
	var founding struct {
		Secrets struct{ Secrets []struct{ Blob []byte } }
	}
	if err := json.Unmarshal(written, &founding); err != nil {
		t.Fatal(err)
	}
	for _, s := range founding.Secrets.Secrets {
		if _, err := identity.Unseal(s.Blob, key); err == nil {
			return
		}
	}
	t.Errorf("the key opens none of the %d secrets, and so not the root", len(founding.Secrets.Secrets))
}

// init creates the trust domain and the key file, and then cannot write to stdout. It must keep the key file, which the trust
// domain needs, and must not reveal the key in the error.
func TestInitKeepsRecoveryKeyWhenOutputFails(t *testing.T) {
	for _, output := range []string{"json", "text"} {
		t.Run(output, func(t *testing.T) {
			dir, key := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "recovery.key")
			var stderr strings.Builder
			code := run(t.Context(), initArgs(dir, key, "-o", output), emptyEnv, cli.Stdio{
				In:  strings.NewReader(""),
				Out: fullDisk{},
				Err: &stderr,
			})
			if code != exitFailed || !strings.Contains(stderr.String(), "no space left") || strings.Contains(stderr.String(), "AGE-SECRET-KEY") {
				t.Errorf("expected the write error without the key, found %d, %q", code, stderr.String())
			}
			checkKeyUnsealsRoot(t, dir, key)
		})
	}
}

// Without --recovery-key-file, the key is only printed. If that fails, the error is the last chance to show the key.
func TestInitErrorIncludesUnsavedRecoveryKey(t *testing.T) {
	for _, output := range []string{"json", "text"} {
		t.Run(output, func(t *testing.T) {
			args := initArgs(filepath.Join(t.TempDir(), "data"), "")
			args = args[:len(args)-2] // drop --recovery-key-file and its value
			var stderr strings.Builder
			code := run(t.Context(), append(args, "-o", output), emptyEnv, cli.Stdio{
				In:  strings.NewReader(""),
				Out: fullDisk{},
				Err: &stderr,
			})
			if code != exitFailed || !strings.Contains(stderr.String(), "no space left") || !strings.Contains(stderr.String(), "AGE-SECRET-KEY") {
				t.Errorf("expected the error and the key, found %d, %q", code, stderr.String())
			}
		})
	}
}

// An init that creates no trust domain must leave no key file. Here init fails for an invalid region, then succeeds, and then
// fails because the directory is in use.
func TestInitFailureLeavesNoRecoveryKey(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	firstKey := filepath.Join(t.TempDir(), "first.key")
	secondKey := filepath.Join(t.TempDir(), "second.key")
	if _, errOut, code := runCLI(t, noStdin, initArgs(dir, firstKey, "--region", "US_West")...); code != exitFailed ||
		!strings.Contains(errOut, "region") {
		t.Fatalf("expected the region to be refused, found %d, %q", code, errOut)
	}
	if _, err := os.Stat(firstKey); !os.IsNotExist(err) {
		t.Errorf("expected no key without a trust domain, found %v", err)
	}
	out, errOut, code := runCLI(t, noStdin, initArgs(dir, firstKey)...)
	if code != exitOK || !strings.Contains(out, "the recovery key is in "+firstKey) || strings.Contains(out, "AGE-SECRET-KEY") {
		t.Fatalf("expected success, and the key's path but not the key, found %d, %q, %q", code, out, errOut)
	}
	checkKeyUnsealsRoot(t, dir, firstKey)
	if _, errOut, code := runCLI(t, noStdin, initArgs(dir, secondKey)...); code != exitFailed ||
		!strings.Contains(errOut, "already holds replica") {
		t.Errorf("expected a second init of the directory to fail, found %d, %q", code, errOut)
	}
	if _, err := os.Stat(secondKey); !os.IsNotExist(err) {
		t.Errorf("expected no second key, found %v", err)
	}
}

// An interrupted init leaves a key file behind, and possibly a trust domain that needs it. A retry must use that key, and a
// retry that fails must delete neither the key nor the trust domain.
func TestInitRetryReusesRecoveryKey(t *testing.T) {
	dir, key := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "recovery.key")
	recipient, err := agent.SaveRecoveryKey(key)
	if err != nil {
		t.Fatal(err)
	}
	if out, errOut, code := runCLI(t, noStdin, initArgs(dir, key)...); code != exitOK || !strings.Contains(out, recipient) {
		t.Fatalf("expected init to use the existing key, found %d, %q, %q", code, out, errOut)
	}
	checkKeyUnsealsRoot(t, dir, key)
	if _, errOut, code := runCLI(t, noStdin, initArgs(dir, key)...); code != exitFailed ||
		!strings.Contains(errOut, "already holds replica") {
		t.Errorf("expected a second init to fail, found %d, %q", code, errOut)
	}
	checkKeyUnsealsRoot(t, dir, key)
	if !replica.HasReplica(dir) {
		t.Error("the trust domain is gone")
	}
}
