package main

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/internal/test/manual"
)

var (
	helpHeading = regexp.MustCompile(`^(\S.*):$`)
	helpCommand = regexp.MustCompile(`^  ([a-z][a-z-]*) +\S`)
	helpFlag    = regexp.MustCompile(`^ +(?:-\w, )?--([a-z][a-z0-9-]*)`)
)

// helpFlags collects the flags of every command below the given one, by command, from
// what the program says of itself.
func helpFlags(t *testing.T, into map[string][]string, command ...string) {
	t.Helper()
	help, errOut, code := runCLI(t, "", append(slices.Clone(command), "--help")...)
	if code != exitOK {
		t.Fatalf("help of %s: %s", command, errOut)
	}
	under := ""
	flags := []string{}
	for line := range strings.Lines(help) {
		line = strings.TrimRight(line, "\n")
		if m := helpHeading.FindStringSubmatch(line); m != nil {
			under = m[1]
			continue
		}
		switch under {
		case "Usage", "Examples", "Global Flags":
		case "Flags":
			if m := helpFlag.FindStringSubmatch(line); m != nil && m[1] != "help" {
				flags = append(flags, m[1])
			}
		default:
			if m := helpCommand.FindStringSubmatch(line); m != nil && m[1] != "help" {
				helpFlags(t, into, append(slices.Clone(command), m[1])...)
			}
		}
	}
	into[strings.Join(command, " ")] = flags
}

// described returns the flags of every command that commands.md describes; those
// of all commands are under "".
func described(t *testing.T) map[string][]string {
	t.Helper()
	out := map[string][]string{}
	command := ""
	for part := range strings.SplitSeq(readPage(t, "../../docs/commands.md"), "\n### ") {
		if title, _, _ := strings.Cut(part, "\n"); strings.HasPrefix(title, "`federator ") {
			command = strings.Trim(strings.TrimPrefix(title, "`federator "), "`")
		}
		flags := []string{}
		for _, cell := range manual.FirstCells(part, regexp.MustCompile(`^--`)) {
			if name := strings.TrimPrefix(cell, "--"); name != "help" {
				flags = append(flags, name)
			}
		}
		out[command] = flags
	}
	return out
}

func TestTheManualAgreesWithTheProgram(t *testing.T) {
	program := map[string][]string{}
	helpFlags(t, program)
	t.Run("every command and flag is documented", func(t *testing.T) { checkReference(t, program) })
	t.Run("every command that a page names exists", func(t *testing.T) { checkCitations(t, maps.Clone(program)) })
}

func checkReference(t *testing.T, program map[string][]string) {
	written := described(t)
	var have, told []string
	for command := range program {
		have = append(have, command)
	}
	for command := range written {
		told = append(told, command)
	}
	manual.Same(t, "command", "commands.md", have, told)
	for command, flags := range program {
		if told, ok := written[command]; ok {
			manual.Same(t, "flag of \"federator "+command+"\"", "commands.md", flags, told)
		}
	}
}

var (
	quotedCode   = regexp.MustCompile("(?s)```[a-z]*\n.*?```|`[^`\n]+`")
	citedCommand = regexp.MustCompile(`\bfederator ([a-z][a-z-]*)(?: ([a-z][a-z-]*))?`)
)

// aliases maps the other spellings of subcommands to the ones that the help lists.
var commandAliases = strings.NewReplacer("remove", "delete", "revoke", "delete")

func checkCitations(t *testing.T, program map[string][]string) {
	program["help"], program["link"] = nil, nil
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatal("no pages", err)
	}
	for _, path := range append(pages, "../../README.md", "../../ARCHITECTURE.md", "../../CHANGELOG.md") {
		for _, said := range quotedCode.FindAllString(readPage(t, path), -1) {
			said = strings.ReplaceAll(said, "-u federator ", "") // sudo: the user
			for _, m := range citedCommand.FindAllStringSubmatch(said, -1) {
				_, plain := program[m[1]]
				_, whole := program[m[1]+" "+commandAliases.Replace(m[2])]
				if !plain || m[2] != "" && holds(program, m[1]) && !whole {
					t.Errorf("%s names %q, which is no command", path, m[0])
				}
			}
		}
	}
}

// holds reports whether a command is there only for those below it.
func holds(program map[string][]string, command string) bool {
	for name := range program {
		if strings.HasPrefix(name, command+" ") {
			return true
		}
	}
	return false
}

func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
