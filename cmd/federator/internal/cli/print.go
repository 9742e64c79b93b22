package cli

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/term"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/output"
)

// IsTerminal reports whether a standard stream is connected to a terminal.
func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// useColor reports whether the output goes to a terminal and the user has not turned colors off (https://no-color.org).
func (a *App) useColor() bool {
	return IsTerminal(a.Out) && a.Env("NO_COLOR") == "" && a.Env("TERM") != "dumb"
}

// MachineReadable reports whether the user asked for JSON or YAML instead of text.
func (a *App) MachineReadable() bool { return a.Format == output.JSON || a.Format == output.YAML }

// Suggest completes the commands that a text suggests, so that they reach the same cluster.
func (a *App) Suggest(text string) string {
	if a.AddContext == nil {
		return text
	}
	return a.AddContext(text)
}

// Print writes an agent's response in the format that the user asked for.
func (a *App) Print(message proto.Message, text output.Show) error {
	if page, ok := message.(output.Listing); ok && a.MachineReadable() {
		return output.NewListEncoder(a.Out, a.Format).Write(page, true) // the only page is the last page
	}
	if a.MachineReadable() {
		data, err := output.MessageJSON(message)
		if err != nil {
			return err
		}
		return a.PrintData(data)
	}
	var out bytes.Buffer
	p := output.NewPrinter(&out)
	text(p)
	if err := p.End(); err != nil {
		return err
	}
	written := []byte(a.Suggest(out.String()))
	if a.useColor() {
		written = output.Paint(written)
	}
	_, err := a.Out.Write(written)
	return err
}

// PrintData writes a value as YAML with --output yaml, and as JSON otherwise.
func (a *App) PrintData(v any) error {
	data, err := output.Encode(v, a.Format)
	if err == nil {
		_, err = a.Out.Write(data)
	}
	return err
}

// Say prints a line of text. With JSON or YAML output, the line goes to standard error.
func (a *App) Say(line string) {
	w := a.Out
	if a.MachineReadable() {
		w = a.Err
	}
	fmt.Fprintln(w, a.Suggest(line))
}

// PrintResult prints answer as JSON or YAML. With text output, it prints line unless that is empty.
func (a *App) PrintResult(answer any, line string) error {
	if a.MachineReadable() {
		return a.PrintData(answer)
	}
	if line == "" {
		return nil
	}
	_, err := fmt.Fprintln(a.Out, line)
	return err
}

// Progress prints a line on standard error.
func (a *App) Progress(line string) { fmt.Fprintln(a.Err, a.Suggest(line)) }

// Confirm asks the user for confirmation, unless yes is set. The answer comes from standard input, whether or not that is a
// terminal, and the end of the input means no.
func (a *App) Confirm(yes bool, question string) error {
	if yes {
		return nil
	}
	fmt.Fprint(a.Err, question+" [y/N] ")
	var answer string
	_, err := fmt.Fscanln(a.In, &answer)
	confirmed := strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes")
	if err != nil || !confirmed {
		return errors.New("nothing was changed; pass --yes to continue without confirmation")
	}
	return nil
}
