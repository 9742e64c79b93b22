package world

import (
	"io"
	"os"
	"strings"
)

// The keys that send SIGINT and SIGTSTP to the foreground of a [Terminal].
const CtrlC, CtrlZ = "\x03", "\x1a"

// Terminal is an interactive bash in a pseudo-terminal. Its output includes the echo of what is typed.
type Terminal struct {
	*Process
	keyboard io.Writer
}

// Terminal starts a terminal with more variables in its environment, and waits for its prompt. It requires util-linux.
func (m *Machine) Terminal(env ...string) *Terminal {
	m.w.Helper()
	const prompt = "terminal> "
	cmd := m.Command("script", "--quiet", "--flush", "--command", "PS1='"+prompt+"' exec bash --norc --noediting -i", os.DevNull)
	cmd.Env = append(append(cmd.Env, env...), "SHELL=/bin/sh", "HISTFILE=")
	stdin, keyboard, err := os.Pipe()
	m.w.Must(err)
	defer stdin.Close()
	m.w.Cleanup(func() { _ = keyboard.Close() })
	cmd.Stdin = stdin
	t := &Terminal{Process: m.Launch("terminal", cmd), keyboard: keyboard}
	t.AwaitOutput(prompt)
	return t
}

// Type types a text.
func (t *Terminal) Type(text string) {
	t.Machine.w.Helper()
	_, err := io.WriteString(t.keyboard, text)
	t.Machine.w.Must(err)
}

// Enter types a command line.
func (t *Terminal) Enter(args ...string) {
	t.Machine.w.Helper()
	t.Type(Quote(args...) + "\n")
}

// Quote returns a command line for a shell.
func Quote(args ...string) string {
	var words []string
	for _, arg := range args {
		words = append(words, "'"+strings.ReplaceAll(arg, "'", `'\''`)+"'")
	}
	return strings.Join(words, " ")
}
