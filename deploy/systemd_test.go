package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const unit = "systemd/federator.service"

func TestSystemdTakesTheUnits(t *testing.T) {
	t.Run("agent", func(t *testing.T) { verifyUnit(t, unit, "2.0") })
	t.Run("register", func(t *testing.T) { verifyUnit(t, "systemd/federator-register.service", "2.5") }) // check commands need more
	t.Run("ingress", func(t *testing.T) { verifyUnit(t, "systemd/federator-ingress.service", "2.0") })
	t.Run("its certificate", func(t *testing.T) { verifyUnit(t, "systemd/federator-ingress-svid.service", "2.0") })
}

func verifyUnit(t *testing.T, unit, exposure string) {
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("no systemd-analyze here; install the package systemd (Debian, Ubuntu, Fedora)")
	}
	text, err := os.ReadFile(unit)
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.Executable() // it looks whether that of ExecStart is there
	if err != nil {
		t.Fatal(err)
	}
	const installed = "/usr/local/bin/federator "
	if !strings.Contains(string(text), installed) {
		t.Fatalf("expected the unit to start %s", installed)
	}
	file := filepath.Join(t.TempDir(), filepath.Base(unit))
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(string(text), installed, program+" ")), 0o600); err != nil {
		t.Fatal(err)
	}
	// What it finds wrong it prints, and may end well all the same.
	if said, err := exec.Command(analyze, "verify", "--man=no", file).CombinedOutput(); err != nil || len(said) > 0 {
		t.Errorf("expected no complaint, found %v\n%s", err, said)
	}
	// The threshold is ten times the exposure level that it prints.
	threshold := "--threshold=" + strings.Replace(exposure, ".", "", 1)
	said, err := exec.Command(analyze, "security", "--offline=true", "--no-pager", threshold, file).CombinedOutput()
	if strings.Contains(string(said), "offline") {
		t.Log("this systemd cannot judge a unit that is not installed; from version 250 on it can")
	} else if err != nil {
		t.Errorf("expected an exposure level of at most %s, found %v\n%s", exposure, err, said)
	}
}
