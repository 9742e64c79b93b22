package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/test/support/requests"
)

// write creates a file with the given text.
func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Commands that read a file accept its path as an argument in place of --file. They require exactly one file.
func TestFileArgumentReplacesFileFlag(t *testing.T) {
	policy := write(t, "policy.yaml", requests.PolicyDocument("shop/checkout", "{regionOrder: [us-west]}"))
	services := write(t, "services.yaml", "services: []\n")
	for _, command := range []string{"validate " + policy, "services check " + services} {
		if out, errOut, code := runCLI(t, noStdin, strings.Fields(command)...); code != exitOK || out == "" {
			t.Errorf("%s: want success and some output, got exit code %d, %s%s", command, code, out, errOut)
		}
	}
	for command, want := range map[string]string{
		"services check":                   "--file is missing",
		"services check a.yaml -f b.yaml":  "expected one file, found b.yaml and a.yaml",
		"services convert --from consul":   "--file is missing",
		"services check one.yaml two.yaml": "accepts at most 1 arg",
		"services check a.yaml -f -":       "expected one file",
	} {
		if _, errOut, code := runCLI(t, noStdin, strings.Fields(command)...); code != exitUsage || !strings.Contains(errOut, want) {
			t.Errorf("%s: exit code %d, %q; want %q", command, code, errOut, want)
		}
	}
}

// --version succeeds with either format, and its text is that of the version command.
func TestVersionFlag(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		want, _, _ := runCLI(t, noStdin, "version", "-o", format)
		if out, errOut, code := runCLI(t, noStdin, "--version", "-o", format); code != exitOK || (format == "text" && out != want) {
			t.Errorf("exit code %d, %s%s; want %s", code, out, errOut, want)
		}
	}
}

// A mistyped command or flag gets the similar names, and "lint" is a known synonym of "check". If no name is close, as for "put", the
// error refers to --help. An unexpected argument is named, with the usage if the command takes its input from a flag.
func TestMisspelledCommandGetsASuggestion(t *testing.T) {
	for command, want := range map[string]string{
		"regon list -o json": `unknown command "regon" for "federator"; did you mean region?`,
		"token creat x":      `unknown command "creat" for "federator token"; did you mean create?`,
		"drill schedule lst": `did you mean list`,
		"service":            `did you mean services?`,
		"services lst":       `unknown command "lst" for "federator services"`,
		"put policies":       `unknown command "put" for "federator"; see federator --help`,
		"services lint":      `did you mean check?`,
		"help regon":         `unknown command "regon" for "federator"; did you mean region?`,
		"help token creat":   `unknown command "creat" for "federator token"; did you mean create?`,
		"regon --help":       `unknown command "regon" for "federator"; did you mean region?`,
		"token creat -h":     `unknown command "creat" for "federator token"; did you mean create?`,
		"resolve x --form a": `unknown flag: --form; did you mean --from?`,
		"status --contxt a":  `unknown flag: --contxt; did you mean --context?`,
		"drill plan us-west": `usage: federator drill plan --evacuate REGION`,
		"token create extra": `expected no argument, found "extra"`,
	} {
		if _, errOut, code := runCLI(t, noStdin, strings.Fields(command)...); code != exitUsage || !strings.Contains(errOut, want) {
			t.Errorf("%s: exit code %d, %q; want %q", command, code, errOut, want)
		}
	}
}

func TestHelpFindsASubcommand(t *testing.T) {
	out, errOut, code := runCLI(t, noStdin, "help", "services", "check")
	if code != exitOK || !strings.Contains(out, "federator services check FILE") {
		t.Errorf("want the help of services check, got exit code %d, %s%s", code, out, errOut)
	}
}

func TestOversizedFileErrorSuggestsAnAlternative(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	path := filepath.Join(t.TempDir(), "services.yaml")
	if err := os.WriteFile(path, bytes.Repeat([]byte("#"), cli.MaxFile+1), 0o600); err != nil {
		t.Fatal(err)
	}
	want := "the file is larger than 4194304 bytes; split it"
	if _, errOut, code := runCLI(t, noStdin, "apply", path, "--socket", socket); code != exitFailed ||
		!strings.Contains(errOut, want) {
		t.Errorf("exit code %d, %q; want %q", code, errOut, want)
	}
}

func TestNumbersOutOfBoundsAreRefusedClearly(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	for command, want := range map[string]string{
		"token create --ttl 0s":                     "--ttl 0s: expected 1m to 24h",
		"token create --ttl 25h":                    "--ttl 25h0m0s: expected 1m to 24h",
		"token create --ttl soon":                   `--ttl "soon": expected a time such as 90s, 10m or 2h`,
		"operator create bo --role viewer --ttl 0s": "--ttl 0s: expected 1m to 720h",
		"audit --limit -1":                          `--limit "-1": expected a whole number from 0 up`,
		"audit --since -1h":                         "--since -1h0m0s: expected 0s or more",
		"status --timeout 0s":                       "--timeout 0s: expected a time such as 30s",
	} {
		_, errOut, code := runCLI(t, noStdin, append(strings.Fields(command), "--socket", socket)...)
		if code != exitUsage || !strings.Contains(errOut, want) {
			t.Errorf("%s: exit code %d, %q; want %q", command, code, errOut, want)
		}
		if strings.Contains(errOut, "strconv") {
			t.Errorf("%s: the message shows Go's own parse error: %q", command, errOut)
		}
	}
}

// The fake agent has the schedule "tuesdays", at 10:00. The JSON of "list" includes the spec in readable form.
func TestScheduleListHasTheSpec(t *testing.T) {
	out, _, _ := runCLI(t, noStdin, "drill", "schedule", "list", "-o", "json", "--socket", serve(t, &fakeAgent{}))
	var list struct {
		Schedules []struct {
			Spec     []byte
			SpecJSON struct{ At []string } `json:"specJson"`
		}
	}
	if err := json.Unmarshal([]byte(out), &list); err != nil || len(list.Schedules) == 0 {
		t.Fatalf("want a JSON list with a schedule, got %v in %s", err, out)
	}
	if s := list.Schedules[0]; string(s.Spec) != scheduleOfTest || strings.Join(s.SpecJSON.At, "") != "10:00" {
		t.Errorf("expected the spec both in base64 (spec) and as an object (specJson), found %+v", s)
	}
}

// A starting agent writes its process ID to the lock file of its data directory, and opens its socket a moment later. A command
// that finds a recent lock of a live process waits for the socket. Here "sleep" is that process.
func TestCommandWaitsForAnAgentThatIsStarting(t *testing.T) {
	agent := exec.Command("sleep", "60")
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = agent.Process.Kill()
		_ = agent.Wait()
	}()
	socket := serve(t, &fakeAgent{})
	lateSocket := filepath.Join(t.TempDir(), "late.sock")
	lock := filepath.Join(filepath.Dir(lateSocket), "lock")
	if err := os.WriteFile(lock, []byte(strconv.Itoa(agent.Process.Pid)), 0o600); err != nil {
		t.Fatal(err)
	}

	// The command starts before the socket exists.
	exited := make(chan int)
	go func() {
		_, _, code := runCLI(t, noStdin, "members", "--socket", lateSocket)
		exited <- code
	}()
	select {
	case code := <-exited:
		t.Fatalf("expected it to wait, found exit code %d", code)
	case <-time.After(300 * time.Millisecond):
	}
	if err := os.Symlink(socket, lateSocket); err != nil { // the agent begins to listen
		t.Fatal(err)
	}
	if code := <-exited; code != exitOK {
		t.Errorf("want success once the socket exists, got exit code %d", code)
	}
}
