package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	quotedCode   = regexp.MustCompile("(?s)```[a-z]*\n.*?```|`[^`\n]+`")
	citedCommand = regexp.MustCompile(`\bfederator ((?:[a-z][a-z-]* ?){1,3})`)
)

// Every "federator ..." in a code span or code block of the documentation must name an existing command. The changelog
// also names deleted ones, so it is left out.
func TestDocumentedCommandsExist(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatal("no pages", err)
	}
	for _, path := range append(pages, "../../docs/README.md", "../../README.md", "../../ARCHITECTURE.md") {
		for _, snippet := range quotedCode.FindAllString(readPage(t, path), -1) {
			snippet = strings.ReplaceAll(snippet, "-u federator ", "") // this is the user name in a sudo command
			for _, match := range citedCommand.FindAllStringSubmatch(snippet, -1) {
				citation, subcommands := match[0], match[1]
				cmd, rest, _ := lookupTree().Find(strings.Fields(subcommands))
				unknownSubcommand := len(rest) > 0 && cmd.HasSubCommands()
				switch {
				case strings.HasPrefix(subcommands, "help"): // cobra adds this command only when it runs
				case !cmd.HasParent() || unknownSubcommand:
					t.Errorf("%s names %q, which is no command", path, citation)
				}
			}
		}
	}
}

func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
