package main

import (
	"os"
	"strings"
	"testing"
)

// The web page offers commands that fix a problem. The tests of package diagnose write them to commands.txt. Each line has a word for
// the command's effect, such as "destructive", and then the command.
func TestProblemCommandsParse(t *testing.T) {
	listed, err := os.ReadFile("../../federation/internal/diagnose/testdata/commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for line := range strings.Lines(string(listed)) {
		_, command, _ := strings.Cut(line, " ")
		if rest, isOurs := strings.CutPrefix(command, "federator "); isOurs {
			count++
			if err := (suggestion{args: shellWords(rest)}).parse(); err != nil {
				t.Errorf("%s: %v", strings.TrimSpace(command), err)
			}
		}
	}
	if count < 50 { // guards against a file that is empty or has another format
		t.Errorf("expected at least 50 commands, found %d", count)
	}
}
