package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// In place of a file name, "-" means standard input or output, and never a file of that name. It is refused where the command
// would have to read or write the stream more than once.
func TestDashMeansStandardInputOrOutput(t *testing.T) {
	socket := " --socket " + serve(t, &fakeAgent{})
	config, err := os.ReadFile(kubeconfig(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	// The key goes to stdout, and its recipient to stderr. The cases below read the key from stdin.
	key, note, code := runCLI(t, noStdin, "recovery-key", "-")
	recipient := strings.TrimSpace(strings.TrimPrefix(note, "recovery recipient: "))
	if code != exitOK || !strings.HasPrefix(key, "AGE-SECRET-KEY-") || !strings.HasPrefix(recipient, "age1") {
		t.Fatalf("recovery-key -: exit code %d, stderr %q", code, note)
	}
	// The fake agent's backup is the text "archive".
	if out, errOut, code := runCLI(t, noStdin, strings.Fields("backup -"+socket)...); code != exitOK || out != "archive" {
		t.Errorf("backup -: exit code %d, stdout %q, stderr %q", code, out, errOut)
	}
	report, _, _ := runCLI(t, noStdin, strings.Fields("drill report"+socket)...)
	data := filepath.Join(t.TempDir(), "data")
	for _, test := range []struct {
		stdin, command string
		code           int
		want           string
	}{
		{command: "drill report --file -" + socket, code: exitOK, want: report},
		{stdin: "zone: piped.local", command: "agent --config - --print-config", code: exitOK, want: "zone: piped.local"},
		{stdin: "bogus: 1", command: "agent --config - --print-config", code: exitFailed, want: "standard input"},
		{
			stdin:   string(config),
			command: "check --kubeconfig - --context us-west --context EU",
			code:    exitProblems,
			want:    "127.0.0.1:1", // the unreachable API server in that kubeconfig, which shows that it was read
		},
		{stdin: key, command: "ca offline-root root --name Acme --key-file -", code: exitOK, want: "root.pem"},
		{
			stdin: key,
			command: "init --trust-domain a.example --region r --cluster c --name n --peer-address 127.0.0.1:7443 " +
				"--recovery-key-file - --data-dir " + data,
			code: exitOK,
			want: recipient,
		},
		{stdin: key, command: "restore - --key-file -", code: exitUsage, want: "can be read only once"},
		{command: "agent --services -", code: exitUsage, want: "--services cannot be standard input"},
		{command: "svid jwt --audience a --out - --renew", code: exitUsage, want: "--renew"},
	} {
		if out, errOut, code := runCLI(t, test.stdin, strings.Fields(test.command)...); code != test.code ||
			!strings.Contains(out+errOut, test.want) {
			t.Errorf("%s: exit code %d, want %d and %q\n%s%s", test.command, code, test.code, test.want, out, errOut)
		}
	}
	if _, err := os.Stat("-"); !os.IsNotExist(err) {
		t.Errorf("a command created a file named -: %v", err)
	}
}
