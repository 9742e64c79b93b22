//go:build e2e

package packages

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const module = "github.com/federator/federator"

// The go command takes the checked-out commit from this clone, as it would from the module's URL. A module has less than a
// checkout: it lacks nested modules and symbolic links, and go install refuses one that replaces a dependency.
func TestGoInstallGivesAProgramThatPlaysTheStory(t *testing.T) {
	repository := strings.TrimSpace(run(t, "git", "rev-parse", "--path-format=absolute", "--git-common-dir"))
	commit := strings.TrimSpace(run(t, "git", "rev-parse", "HEAD"))
	downloads := filepath.Join(strings.TrimSpace(run(t, "go", "env", "GOMODCACHE")), "cache", "download")
	run(t, "go", "-C", "../..", "mod", "download")
	dir := t.TempDir()
	install := exec.CommandContext(t.Context(), "go", "install", "-modcacherw", module+"/cmd/federator@"+commit)
	install.Dir = dir
	install.Env = append(install.Environ(),
		"GOBIN="+dir, "GOMODCACHE="+filepath.Join(dir, "modules"), "GOPROXY=file://"+downloads, "GOSUMDB=off", "GOPRIVATE="+module,
		"GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url.file://"+repository+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+module)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("go install: %v\n%s", err, out)
	}
	program := filepath.Join(dir, "federator")
	expect(t, run(t, program, "version"), commit[:12])
	// The story has fixed ports, so it gets a network of its own.
	run(t, "unshare", "--net", "sh", "-c", `ip link set lo up && cd "$0" && exec ./federator dev --story`, dir)
}
