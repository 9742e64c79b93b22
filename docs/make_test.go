package docs_test

import (
	"os/exec"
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
		if err != nil || strings.Contains(string(out), "go run") {
			t.Errorf("make %s: expected the program itself to run, found %s%v", target, out, err)
		}
	}
}

// With other flags Go compiles client-go again, which takes minutes.
func TestClustersAndTheImageReuseWhatMakeBuildCompiled(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("no make in PATH")
	}
	out, err := exec.Command("make", "-C", "..", "-n", "build", "clusters", "image").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		compiles := strings.Contains(line, "go build") || strings.Contains(line, "go run")
		if compiles && (!strings.HasPrefix(line, "CGO_ENABLED=0 ") || !strings.Contains(line, " -trimpath ")) {
			t.Errorf("expected CGO_ENABLED=0 and -trimpath, found %s", line)
		}
	}
}

func TestAMistypedSuiteIsRefused(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("no make in PATH")
	}
	for line, want := range map[string]string{
		"test SUITES=long,lnog PACKAGES=./nothing": "SUITES names lnog; expected long, simulations or full",
		"e2e SUITE=nosuch":                         "there is no folder ./test/nosuch; name a suite",
	} {
		out, err := exec.Command("make", append([]string{"-C", ".."}, strings.Fields(line)...)...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("make %s: expected an error with %q, found %s%v", line, want, out, err)
		}
	}
}
