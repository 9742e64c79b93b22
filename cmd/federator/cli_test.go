package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/requests"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// asProgram, as the first argument, makes the test program act as federator with the other arguments.
const asProgram = "as-federator"

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == asProgram {
		os.Args = append([]string{"federator"}, os.Args[2:]...)
		main()
	}
	leaks.Main(m)
}

const noStdin = ""

// runCLI runs a command line and returns what it printed and its exit code.
func runCLI(t *testing.T, stdin string, args ...string) (out, errOut string, code int) {
	t.Helper()
	var o, e bytes.Buffer
	code = run(t.Context(), args, func(string) string { return "" }, cli.Stdio{In: strings.NewReader(stdin), Out: &o, Err: &e})
	return o.String(), e.String(), code
}

// Each command prints the fake agent's response. Its output must match the named golden file.
func TestCommandTextOutput(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	tests := []struct{ golden, command string }{
		{"status", "status"},
		{"check", "check"},
		{"check-verbose", "check --verbose"},
		{"members", "members"},
		{"services", "services -n shop"},
		{"endpoints", "endpoints shop/checkout"},
		{"resolve", "resolve shop/checkout --from us-west/a"},
		{"audit", "audit --since 1h"},
		{"evacuate", "evacuate us-west --for 10m --reason power --force"},
		{"evacuations", "evacuate"},
		{"evacuate-stop", "evacuate us-west --stop"},
		{"token-create", "token create"},
		{"token-create-json", "token create -o json"},
		{"token-list", "token list"},
		{"leave", "leave us-west-1 --yes"},
		{"keyring", "keyring status"},
		{"help", "help"},
		{"help-all", "help --all"},
	}
	for _, tc := range tests {
		t.Run(tc.golden, func(t *testing.T) {
			got, errOut, _ := runCLI(t, noStdin, append(strings.Fields(tc.command), "--socket", socket)...)
			if errOut != "" {
				t.Errorf("want nothing on stderr, got %s", errOut)
			}
			golden(t, tc.golden, got)
		})
	}
}

// golden compares got with testdata/NAME.golden. If the name contains "json", got must also be valid JSON.
func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name+".golden")
	if strings.Contains(name, "json") {
		var v any
		if err := json.Unmarshal([]byte(got), &v); err != nil {
			t.Fatalf("not JSON: %v", err)
		}
	}
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestCommandJSONOutput(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	for _, command := range []string{
		"status", "check", "members", "services", "endpoints shop/checkout", "resolve a/b", "audit", "evacuate",
		"evacuate r --stop", "token list", "leave --yes", "keyring status", "version",
	} {
		out, errOut, _ := runCLI(t, noStdin, append(strings.Fields(command), "--socket", socket, "-o", "json")...)
		var v map[string]any
		if err := json.Unmarshal([]byte(out), &v); err != nil || errOut != "" {
			t.Errorf("%s: want one JSON object and nothing on stderr, got %v\n%s%s", command, err, out, errOut)
		}
	}
}

func TestExitCodes(t *testing.T) {
	unhealthy, healthy := serve(t, &fakeAgent{}), serve(t, &fakeAgent{healthy: true})
	missingSocket := filepath.Join(t.TempDir(), "s")
	tests := []struct {
		command, socket string
		code            int
		want            string // a part of stderr; "" if stderr must be empty
	}{
		{command: "check", socket: healthy, code: exitOK, want: ""},
		{command: "endpoints a/b", socket: unhealthy, code: exitFailed, want: "federator: no service a/b; see federator services\n"},
		// The fake agent does not implement this call.
		{command: "token revoke 1", socket: unhealthy, code: exitFailed, want: "runs another version"},
		{command: "promote shop/db -- ./switch", socket: unhealthy, code: exitUsage, want: "--to is missing"},
		{command: "bogus", socket: unhealthy, code: exitUsage, want: `unknown command "bogus"`},
		{command: "token bogus", socket: unhealthy, code: exitUsage, want: `unknown command "bogus"`},
		{
			command: "endpoints",
			socket:  unhealthy,
			code:    exitUsage,
			want:    "accepts 1 arg(s), received 0; see federator endpoints --help",
		},
		{command: "status --bogus", socket: unhealthy, code: exitUsage, want: "unknown flag: --bogus; see federator status --help"},
		{command: "status -o xml", socket: unhealthy, code: exitUsage, want: "expected text, json or yaml"},
		{command: "evacuate", socket: healthy, code: exitOK, want: ""},
		{command: "evacuate us-west", socket: healthy, code: exitUsage, want: "--for is missing"},
		{command: "evacuate us-west --for 25h", socket: healthy, code: exitUsage, want: "an evacuation lasts 1s to 24h"},
		{command: "evacuate --stop", socket: healthy, code: exitUsage, want: "REGION is missing"},
		{command: "evacuate us-west --stop --for 1m", socket: healthy, code: exitUsage, want: "exclude each other"},
		{command: "evacuate us-west --stop --force", socket: healthy, code: exitUsage, want: "exclude each other"},
		{command: "evacuate --force", socket: healthy, code: exitUsage, want: "REGION is missing"},
		{command: "apply", socket: unhealthy, code: exitUsage, want: "no file was given"},
		{command: "status --address x:1", socket: unhealthy, code: exitUsage, want: "--address needs --identity"},
		{command: "status --identity x", socket: unhealthy, code: exitUsage, want: "--identity needs --address"},
		{
			command: "status --address x:1 --identity /nowhere",
			socket:  unhealthy,
			code:    exitFailed,
			want:    "holds no operator's certificate",
		},
		{command: "join", socket: healthy, code: exitUsage, want: "accepts 1 arg"},
		{command: "join x", socket: healthy, code: exitUsage, want: "--region is missing"},
		{command: "init", socket: healthy, code: exitUsage, want: "--trust-domain is missing"},
		{command: "agent --data-dir x --zone-name A_B --log-level loud", socket: healthy, code: exitUsage, want: "log.level"},
		{command: "check", socket: unhealthy, code: exitProblems, want: ""},
		{command: "status", socket: missingSocket, code: exitUnreachable, want: "no agent answers on socket"},
	}
	for _, tc := range tests {
		t.Run(tc.command, func(t *testing.T) {
			_, errOut, code := runCLI(t, noStdin, append(strings.Fields(tc.command), "--socket", tc.socket)...)
			unwantedOutput := tc.want == "" && errOut != ""
			if code != tc.code || !strings.Contains(errOut, tc.want) || unwantedOutput {
				t.Errorf("exit code %d, stderr %q; want %d, %q", code, errOut, tc.code, tc.want)
			}
		})
	}
}

// refusingObjects finds every object invalid.
type refusingObjects struct {
	kindspb.UnimplementedObjectsServer
}

func (refusingObjects) Apply(context.Context, *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error) {
	return nil, status.Error(codes.InvalidArgument, "the agent knows better")
}

// InvalidArgument usually means a wrong command line, but here the file is wrong.
func TestFileErrorFromAgentIsNotAUsageError(t *testing.T) {
	server := grpc.NewServer()
	kindspb.RegisterObjectsServer(server, refusingObjects{})
	_, errOut, code := runCLI(t, requests.PolicyDocument("default", "{}"), "apply", "-f", "-", "--socket", serveOnSocket(t, server))
	if code != exitFailed || !strings.Contains(errOut, "the agent knows better") {
		t.Errorf("exit code %d, stderr %q", code, errOut)
	}
}

func TestBackupIsKeptOnlyIfItIsComplete(t *testing.T) {
	path := filepath.Join(t.TempDir(), "backup")
	// A stream that ends before its checksum leaves no file.
	if _, errOut, code := runCLI(t, noStdin, "backup", path, "--socket", serve(t, &fakeAgent{truncatesBackup: true})); code != exitFailed ||
		!strings.Contains(errOut, "cut short") {
		t.Errorf("got exit code %d and %q, want a failure that says the backup was cut short", code, errOut)
	}
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("half a backup was kept: %v", err)
	}
	socket := serve(t, &fakeAgent{})
	// A complete stream is saved. The fake agent's backup is the text "archive".
	if out, errOut, code := runCLI(t, noStdin, "backup", path, "--socket", socket); code != exitOK {
		t.Errorf("want success, got exit code %d, %s%s", code, out, errOut)
	}
	if b, err := os.ReadFile(path); err != nil || string(b) != "archive" {
		t.Errorf("got %q, %v; want the file to contain the agent's backup", b, err)
	}
	// A second backup does not overwrite the first. It is refused before any agent is asked, so the missing socket goes unnoticed.
	if _, errOut, code := runCLI(t, noStdin, "backup", path, "--socket", path+".sock"); code != exitFailed ||
		!strings.Contains(errOut, "file exists") {
		t.Errorf("got exit code %d and %q, want a refusal of the existing file", code, errOut)
	}
	if b, err := os.ReadFile(path); err != nil || string(b) != "archive" {
		t.Errorf("got %q, %v; want the first backup", b, err)
	}
}

func TestFlagsOverrideTheConfigFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "c.yaml")
	if err := os.WriteFile(file, []byte("dataDir: /data\nzone: one.local\nlog: {level: warn}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	out, errOut, code := runCLI(t, noStdin, "agent", "--config", file, "--zone-name", "two.local", "--dns", "127.0.0.1:53", "--print-config")
	if code != exitOK {
		t.Fatalf("exit code %d: %s", code, errOut)
	}

	// The data directory and the log level come from the file, and the zone and the DNS address from the flags.
	// The socket's path is derived from the data directory.
	for _, want := range []string{
		"dataDir: /data\n",
		"zone: two.local\n",
		"level: warn\n",
		"- 127.0.0.1:53\n",
		"socket: /data/federator.sock\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}
}

func TestSocketIsFoundByEnvironment(t *testing.T) {
	for _, tc := range []struct {
		env  map[string]string
		want string
	}{
		{map[string]string{}, "/var/lib/federator/federator.sock"},
		{map[string]string{"FEDERATOR_DATA_DIR": "/d"}, "/d/federator.sock"},
		{map[string]string{"FEDERATOR_DATA_DIR": "/d", "FEDERATOR_SOCKET": "/s"}, "/s"},
	} {
		if got := connect.DefaultSocket(func(k string) string { return tc.env[k] }); got != tc.want {
			t.Errorf("%v: got %s, want %s", tc.env, got, tc.want)
		}
	}
}
