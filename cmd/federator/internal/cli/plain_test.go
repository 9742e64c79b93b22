package cli

import (
	"bytes"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/pb"
)

// Text from other users, such as a drill's reason, must not control the terminal or forge a table row. Control characters become
// "?", newlines and tabs in a cell become spaces, and letters outside ASCII stay.
func TestOutputReplacesTerminalControlCharacters(t *testing.T) {
	var out bytes.Buffer
	a := &App{Stdio: Stdio{Out: &out}}
	err := a.Print(&pb.DrillInfo{}, func(p *output.Printer) {
		p.Row("DRILL", "REASON")
		p.Row("d1", "\x1b[2J\u009bhidden\nd2\tall is well\x07")
		p.Line("reason: %s", "Überlauf\x1b]0;title\x07")
	})
	if err != nil {
		t.Fatal(err)
	}
	const want = "DRILL  REASON\nd1     ?[2J?hidden d2 all is well?\nreason: Überlauf?]0;title?\n"
	if out.String() != want {
		t.Errorf("expected %q\nfound    %q", want, out.String())
	}
}
