package main

import (
	"os"
	"strings"
	"testing"
)

// Every command that the web page offers as the fix for a problem must be a valid command line. The tests of package diagnose
// write these commands to commands.txt. Each line has the command's effect, such as "destructive", and then the command.
func TestProblemCommandsParse(t *testing.T) {
	listed, err := os.ReadFile("../../replica/diagnose/testdata/commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for line := range strings.Lines(string(listed)) {
		_, command, _ := strings.Cut(line, " ")
		if rest, isFederator := strings.CutPrefix(command, "federator "); isFederator {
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
