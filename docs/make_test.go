package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// "go run" fails when it is interrupted, however well its program ended.
func TestWhatEndsWithCtrlCIsNotRunByGo(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("no make in PATH")
	}
	for _, target := range []string{"dev", "clusters"} {
		out, err := exec.Command("make", "-C", "..", "-n", target).CombinedOutput()
		if err != nil || !strings.Contains(string(out), "\nbin/") {
			t.Errorf("make %s: expected the program itself to run, found %s%v", target, out, err)
		}
	}
}

// With other flags Go compiles everything again, which takes minutes. A program of the test's own stands in for go, and records them.
func TestMakeCompilesAlikeExceptForReleases(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("no make in PATH")
	}
	dir := t.TempDir()
	recorder := "#!/bin/sh\n[ \"$1\" = env ] || echo \"compiled with $CGO_ENABLED $GOFLAGS\"\n"
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte(recorder), 0o755); err != nil {
		t.Fatal(err)
	}
	flagsOf := func(target string) string {
		cmd := exec.Command("make", "-C", "..", target)
		cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
		out, err := cmd.Output()
		found := regexp.MustCompile(`(?m)^compiled with (.*)$`).FindSubmatch(out)
		if err != nil || found == nil {
			t.Fatalf("make %s: %v: %s", target, err, out)
		}
		return string(found[1])
	}
	shared := flagsOf("build")
	if !strings.Contains(shared, "-dwarf=false") {
		t.Errorf("make build does not use tools/flags: %s", shared)
	}
	for target, want := range map[string]string{"test": shared, "manual": shared, "lab": shared, "image": "0 -trimpath", "packages": "0 -trimpath"} {
		if got := flagsOf(target); got != want {
			t.Errorf("make %s compiles with %s, want %s", target, got, want)
		}
	}
}

func TestAMistypedSuiteIsRefused(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("no make in PATH")
	}
	const want = "there is no folder ./test/nosuch; name a suite"
	out, err := exec.Command("make", "-C", "..", "e2e", "SUITE=nosuch").CombinedOutput()
	if err == nil || !strings.Contains(string(out), want) {
		t.Errorf("expected an error with %q, found %s%v", want, out, err)
	}
}
