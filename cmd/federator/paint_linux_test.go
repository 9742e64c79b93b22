package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/cmd/federator/internal/cli"
)

// terminal opens a pseudo-terminal. Output that is written to tty can be read from the master.
func terminal(t *testing.T) (master, tty *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skip("no pseudo-terminals here:", err)
	}
	t.Cleanup(func() { _ = master.Close() })
	if err := unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tty.Close() })
	return master, tty
}

// The fake agent fails the check "clocks". Its cross is red on a terminal, but plain in a pipe, with NO_COLOR, or with
// TERM=dumb.
func TestCheckIsInColourOnATerminalOnly(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	const redCross, plainCross = "\x1b[31m✗\x1b[0m clocks", "✗ clocks"
	if out, _, _ := runCLI(t, noStdin, "check", "--verbose", "--socket", socket); !strings.Contains(out, plainCross) ||
		strings.Contains(out, "\x1b") {
		t.Errorf("expected plain text in a pipe, found %q", out)
	}
	for _, tt := range []struct{ variable, value, want string }{
		{want: redCross},
		{variable: "NO_COLOR", value: "1", want: plainCross},
		{variable: "TERM", value: "dumb", want: plainCross},
	} {
		master, tty := terminal(t)
		env := func(name string) string {
			if name == tt.variable {
				return tt.value
			}
			return ""
		}
		run(t.Context(), []string{"check", "--verbose", "--socket", socket}, env, cli.Stdio{In: strings.NewReader(""), Out: tty, Err: tty})
		shown := make([]byte, 1<<16)
		n, err := master.Read(shown)
		if err != nil {
			t.Fatal(err)
		}
		got := string(shown[:n])
		unwantedColour := tt.want == plainCross && strings.Contains(got, "\x1b")
		if !strings.Contains(got, tt.want) || unwantedColour {
			t.Errorf("%s=%s: expected %q, found %q", tt.variable, tt.value, tt.want, got)
		}
	}
}
