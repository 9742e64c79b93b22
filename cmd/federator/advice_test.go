package main

import (
	"os"
	"strings"
	"testing"
)

// The web page offers these commands to copy. The tests of package diagnose keep the file current.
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
	if count < 50 {
		t.Errorf("expected at least 50 commands, found %d", count)
	}
}
