package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// command is a subcommand with its one-line description.
type command struct {
	path    []string
	summary string
}

func (c *command) page() string { return strings.Join(append([]string{"federator"}, c.path...), "-") }

// addManual adds a manual page for a command and for each command below it. The pages are made from
// the program's own help, so the two cannot differ. ask runs the program, and c is nil for the root.
func addManual(to files, ask func(...string) ([]byte, error), version string, c *command) error {
	arguments := []string{"help", "--all"}
	if c != nil {
		arguments = slices.Concat(c.path, []string{"--help"})
	} else {
		c = &command{summary: "multi-cluster service discovery, traffic management and workload identity"}
	}
	help, err := ask(arguments...)
	if err != nil {
		return err
	}
	children := subcommands(c, string(help))
	to["share/man/man1/"+c.page()+".1.gz"] = compress([]byte(manualPage(c, string(help), version, children)))
	for _, child := range children {
		if err := addManual(to, ask, version, child); err != nil {
			return err
		}
	}
	return nil
}

var (
	heading    = regexp.MustCompile(`^[A-Z][A-Za-z ,]{1,50}:$`)
	commandRow = regexp.MustCompile(`^  ([a-z][a-z0-9-]*) +([A-Z].*)$`)
)

// subcommands returns the commands that a help text lists.
func subcommands(parent *command, help string) (children []*command) {
	_, lists, _ := strings.Cut("\n"+help, "\nUsage:\n")
	var section string
	for line := range strings.SplitSeq(lists, "\n") {
		if heading.MatchString(line) {
			section = line
		}
		row := commandRow.FindStringSubmatch(line)
		if row != nil && row[1] != "help" && section != "" && section != "Examples:" {
			children = append(children, &command{slices.Concat(parent.path, row[1:2]), row[2]})
		}
	}
	return children
}

// manualPage converts a help text to roff. Indented lines keep their layout.
func manualPage(c *command, help, version string, children []*command) string {
	var out strings.Builder
	fmt.Fprintf(&out, ".TH %s 1 \"\" \"federator %s\" \"federator manual\"\n", strings.ToUpper(c.page()), version)
	fmt.Fprintf(&out, ".SH NAME\n%s \\- %s\n.SH DESCRIPTION\n", c.page(), escape(c.summary))
	afterUsage := false
	for line := range strings.SplitSeq(strings.TrimSpace(help), "\n") {
		afterUsage = afterUsage || line == "Usage:"
		switch {
		case afterUsage && heading.MatchString(line):
			fmt.Fprintf(&out, ".SH %s\n", strings.ToUpper(strings.TrimSuffix(line, ":")))
		case line == "":
			out.WriteString(".PP\n")
		case strings.HasPrefix(line, "  "):
			fmt.Fprintf(&out, ".nf\n%s\n.fi\n", escape(line[2:]))
		default:
			out.WriteString(escape(line) + "\n")
		}
	}
	out.WriteString(".SH SEE ALSO\n")
	if len(c.path) > 0 {
		children = append([]*command{{path: c.path[:len(c.path)-1]}}, children...)
	}
	for _, other := range children {
		fmt.Fprintf(&out, ".BR %s (1)\n", other.page())
	}
	return out.String()
}

// escape keeps text literal, so that commands can be copied from a page.
func escape(line string) string {
	return `\&` + strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`).Replace(line)
}
