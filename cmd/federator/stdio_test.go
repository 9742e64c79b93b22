package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDashMeansStandardInputOrOutput(t *testing.T) {
	socket := " --socket " + serve(t, &fakeAgent{})
	config, err := os.ReadFile(kubeconfig(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	key, note, code := runCLI(t, "", "recovery-key", "-")
	recipient := strings.TrimSpace(strings.TrimPrefix(note, "recovery recipient: "))
	if code != exitOK || !strings.HasPrefix(key, "AGE-SECRET-KEY-") || !strings.HasPrefix(recipient, "age1") {
		t.Fatalf("recovery-key -: exit code %d, stderr %q", code, note)
	}
	if out, errOut, code := runCLI(t, "", strings.Fields("backup -"+socket)...); code != exitOK || out != "archive" {
		t.Errorf("backup -: exit code %d, stdout %q, stderr %q", code, out, errOut)
	}
	report, _, _ := runCLI(t, "", strings.Fields("drill report"+socket)...)
	data := filepath.Join(t.TempDir(), "data")
	for _, test := range []struct {
		stdin, command string
		code           int
		want           string
	}{
		{"", "drill report --file -" + socket, exitOK, report},
		{"zone: piped.local", "agent --config - --print-config", exitOK, "zone: piped.local"},
		{"bogus: 1", "agent --config - --print-config", exitFailed, "standard input"},
		{string(config), "check --kubeconfig - --context us-west --context EU", exitProblems, "127.0.0.1:1"},
		{key, "ca offline-root root --name Acme --key-file -", exitOK, "root.pem"},
		{key, "init --trust-domain a.example --region r --cluster c --name n --peer-address 127.0.0.1:7443 --recovery-key-file - --data-dir " + data, exitOK, recipient},
		{key, "restore - --key-file -", exitUsage, "can be read only once"},
		{"", "agent --services -", exitUsage, "--services cannot be standard input"},
		{"", "svid jwt --audience a --out - --renew", exitUsage, "--renew"},
	} {
		if out, errOut, code := runCLI(t, test.stdin, strings.Fields(test.command)...); code != test.code || !strings.Contains(out+errOut, test.want) {
			t.Errorf("%s: exit code %d, want %d and %q\n%s%s", test.command, code, test.code, test.want, out, errOut)
		}
	}
	if _, err := os.Stat("-"); !os.IsNotExist(err) {
		t.Errorf("a command created a file named -: %v", err)
	}
}
