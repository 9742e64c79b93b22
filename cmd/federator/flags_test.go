package main

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
)

// inertProgram has the real flags of every command, but its commands do nothing.
type inertProgram struct {
	t      *testing.T
	app    *app
	root   *cobra.Command
	output bytes.Buffer
}

func newInertProgram(t *testing.T) *inertProgram {
	p := &inertProgram{t: t}
	p.app = newApp(emptyEnv, cli.Stdio{Out: &p.output, Err: &p.output})
	p.root = p.app.root()
	queue := []*cobra.Command{p.root}
	for len(queue) > 0 {
		cmd := queue[0]
		queue = append(queue[1:], cmd.Commands()...)
		cmd.Args = cobra.ArbitraryArgs
		cmd.PreRunE = nil
		cmd.RunE = func(*cobra.Command, []string) error { return nil }
		cmd.Annotations = map[string]string{usage.Service: "yes"} // so that it installs no signal handler
	}
	return p
}

// run returns what a command line printed, and whether it was refused.
func (p *inertProgram) run(args ...string) (output string, refused bool) {
	p.output.Reset()
	code := p.app.executeWith(p.t.Context(), p.root, args)
	return p.output.String(), code == exitUsage
}

// eachFlag calls test for every flag of every command, including the global flags.
func eachFlag(t *testing.T, test func(p *inertProgram, path []string, f *pflag.Flag)) {
	count := 0
	for _, listed := range allCommands() {
		path := slices.Clip(strings.Fields(listed.CommandPath())[1:])
		p := newInertProgram(t)
		cmd, _, err := p.root.Find(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, flags := range []*pflag.FlagSet{cmd.LocalFlags(), cmd.InheritedFlags()} {
			flags.VisitAll(func(f *pflag.Flag) {
				count++
				test(p, path, f)
			})
		}
	}
	if count < 1000 {
		t.Errorf("expected at least 1000 flags, found %d", count)
	}
}

// withDefaults adds each pair of a flag and its value to args, unless args has that flag.
func withDefaults(args []string, pairs ...string) []string {
	for pair := range slices.Chunk(pairs, 2) {
		if !slices.Contains(args, pair[0]) {
			args = slices.Concat(args, pair)
		}
	}
	return args
}

// twoValues returns different values that the parser of a flag accepts.
func twoValues(f *pflag.Flag) (first, second string) {
	switch kind := f.Value.Type(); {
	case kind == "bool":
		return "true", "false"
	case kind == "duration" || kind == "lifetime":
		return "71h", "83h"
	case kind == "stringToString":
		return "first=1", "second=2"
	case strings.HasPrefix(kind, "string"):
		return "first", "second"
	}
	return "7", "8"
}

// A flag that is passed twice must keep both values or be refused. By default, pflag silently drops the first value.
func TestRepeatedFlagCountsEachTimeOrIsRefused(t *testing.T) {
	eachFlag(t, func(p *inertProgram, path []string, f *pflag.Flag) {
		first, second := twoValues(f)
		output, refused := p.run(append(path, "--"+f.Name+"="+first, "--"+f.Name+"="+second)...)
		if refused && strings.Contains(output, "--"+f.Name+" can be given only once") {
			if strings.Contains(f.Usage, "repeat") {
				t.Errorf("%s --%s: the help calls the flag repeatable: %s", path, f.Name, output)
			}
			return
		}
		if value := f.Value.String(); !strings.Contains(value, first) || !strings.Contains(value, second) {
			t.Errorf("%s --%s: of %s and %s, the flag kept %s %s", path, f.Name, first, second, value, output)
		}
	})
}

// An empty value often comes from an unset shell variable. Every flag must refuse it, unless the table of exceptions in
// docs/reference/commands.md says what it means.
func TestEmptyValueIsRefusedOrDocumented(t *testing.T) {
	manual, err := os.ReadFile("../../docs/reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	_, exceptions, _ := strings.Cut(string(manual), "| an empty value means | flags |")
	exceptions, _, _ = strings.Cut(exceptions, "\n\n")
	// documented reports whether the manual's table allows the flag to be empty, and is right about whether that prints a warning. A row
	// applies to all commands, unless it says "of `COMMAND`".
	documented := func(path []string, flag, output string) bool {
		for row := range strings.Lines(exceptions) {
			forCommand := !strings.Contains(row, " of `") || strings.Contains(row, "`"+strings.Join(path, " ")+"`")
			if forCommand && strings.Contains(row, "`--"+flag+"`") {
				promisesWarning := strings.Contains(row, "warning")
				warned := strings.Contains(output, "warning: --"+flag+" is empty")
				return promisesWarning == warned
			}
		}
		return false
	}
	eachFlag(t, func(p *inertProgram, path []string, f *pflag.Flag) {
		for _, value := range []string{"", " "} {
			output, _ := p.run(append(path, "--"+f.Name+"="+value)...)
			refused := strings.Contains(output, "federator: --"+f.Name+" is empty") ||
				strings.Contains(output, "--"+f.Name+` "`+value+`": expected`) || strings.Contains(output, `invalid argument "`+value+`"`)
			if !refused && !documented(path, f.Name, output) {
				t.Errorf("%s --%s accepts %q %s", path, f.Name, value, output)
			}
		}
	})
}

// In "--reason $UNSET --timeout=1s", the shell drops the empty word, and pflag would use the next flag as the reason.
func TestFlagDoesNotTakeTheNextFlagAsItsValue(t *testing.T) {
	eachFlag(t, func(p *inertProgram, path []string, f *pflag.Flag) {
		if f.NoOptDefVal != "" { // the flag needs no value
			return
		}
		const next = "--timeout=1s"
		if output, refused := p.run(append(path, "--"+f.Name, next)...); !refused || !strings.Contains(output, "--"+f.Name) ||
			!strings.Contains(output, next) {
			t.Errorf("%s --%s takes %s as its value %s", path, f.Name, next, output)
		}
	})
}

func TestEmptyArgumentsAreRefused(t *testing.T) {
	p := newInertProgram(t)
	for _, cmd := range allCommands() {
		path := strings.Fields(cmd.CommandPath())[1:]
		if output, refused := p.run(append(path, "")...); !refused || !strings.Contains(output, "argument 1 is empty") {
			t.Errorf("%s accepts an empty argument %s", path, output)
		}
	}
}

// A command line is refused if pflag would silently drop or misread a part of it. Similar lines that lose nothing, such as a
// flag that is repeated with the same value, are accepted.
func TestCommandLineIsRefusedOnlyIfInputWouldBeLost(t *testing.T) {
	for _, test := range []struct {
		args    []string
		refusal string // a part of the error; empty if the command line is accepted
	}{
		{args: []string{"services", "check", "-f", "a", "-f", "b"}, refusal: "--file can be given only once"},
		{args: []string{"services", "convert", "--file", "a", "-fb"}, refusal: "--file can be given only once"},
		{args: []string{"-o", "json", "status", "-o", "yaml"}, refusal: "--output can be given only once"},
		{args: []string{"mtls", "require", "shop/web", "--allow", "shop/a,"}, refusal: "has an empty entry"},
		{args: []string{"mtls", "require", "shop/web", "--allow", "shop/a\nshop/b"}, refusal: "has several lines"},
		{
			args:    []string{"mtls", "require", "shop/web", "--redirect", "a=b", "--redirect", "a=c"},
			refusal: "--redirect a can be given only once",
		},
		{args: []string{"mtls", "require", "shop/web", "--redirect", "a=b,a=c"}, refusal: "--redirect a can be given only once"},
		{
			args:    []string{"drill", "start", "--alarm-max", "errors=1", "--alarm-max", "errors=2"},
			refusal: "--alarm-max errors can be given only once",
		},
		{args: []string{"evacuate", "us-west", "--reason", "--stop"}, refusal: "is followed by the flag --stop"},
		{args: []string{"apply", "--cluster", "-R", "config"}, refusal: "is followed by the flag -R"},
		{args: []string{"-o", "json", "status", "--output=json"}},
		{args: []string{"apply", "-f", "a", "-f", "b", "--force", "--force"}},
		{args: []string{"apply", "-f", "-"}},
		{args: []string{"mtls", "require", "shop/web", "--redirect", "a=b", "--redirect", "c=b"}},
		{args: []string{"evacuate", "us-west", "--reason=--stop"}},
		{args: []string{"evacuate", "us-west", "--reason", ""}},
		{args: []string{"resolve", "shop/web", "--header", "x-empty=", "--header", "x-empty=too"}},
		{args: []string{"__complete", "status", ""}},
	} {
		output, refused := newInertProgram(t).run(test.args...)
		if refused != (test.refusal != "") || !strings.Contains(output, test.refusal) {
			t.Errorf("%q: expected %q, found %q", test.args, test.refusal, output)
		}
	}
}
