package main

import (
	"cmp"
	"fmt"
	"go/parser"
	"go/token"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/usage"
)

// Operators paste the commands that errors, help texts and the web page suggest, so each must be a valid command line. In a
// message, write placeholders in capitals, as in "federator leave NAME". A message that only refers to a command, as in `the
// token that "federator token create" printed`, may omit required flags and arguments.
func TestEverySuggestedCommandParses(t *testing.T) {
	count := 0
	valid := map[string]bool{} // many messages suggest the same command
	for _, m := range slices.Concat(sourceMessages(t), pageMessages(t)) {
		for _, s := range suggestionsIn(m) {
			count++
			key := fmt.Sprintf("%q %t", s.args, s.reference)
			if valid[key] {
				continue
			}
			err := s.parse()
			if err != nil {
				t.Errorf("%s: %s: %v", m.position, s, err)
			}
			valid[key] = err == nil
		}
	}
	if count < 300 {
		t.Errorf("expected at least 300 commands in the source, found %d", count)
	}
}

// This tests the checker that TestEverySuggestedCommandParses uses. Each case is a Go expression, and the error that its command must
// cause, or "" for none.
func TestSuggestionCheckFindsInvalidCommands(t *testing.T) {
	for expression, want := range map[string]string{
		`"run federator recover now"`:                                   "unknown command",
		`"run federator tokens"`:                                        "unknown command",
		`"federator checks one port only"`:                              "", // prose, with federator as its subject
		`"see federator region show"`:                                   "unknown command",
		`"run federator region remove, then wait"`:                      "accepts 1 arg",
		`fmt.Errorf("run federator leave %s --stolen", name)`:           "unknown flag",
		`"run federator drill gate open " + name`:                       "--for is missing",
		`"a: " + fmt.Sprintf("run \"federator token create --ttl\"")`:   "needs an argument",
		`f.Federator("unlink", "--uninstall")`:                          "--from is missing",
		`func() { c := "federator status"; print(c + " --wide") }`:      "unknown flag",
		`"the token that \"federator operator create --admin\" prints"`: "unknown flag",
		`"run federator ca rotate " + level + " --without " + region`:   "",
		`"the file that federator backup wrote"`:                        "", // only refers to the command, so it may omit FILE
	} {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "x.go", "package x\nvar _ = "+expression, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		var found error
		for _, m := range fileMessages(files, file) {
			for _, s := range suggestionsIn(m) {
				found = cmp.Or(found, s.parse())
			}
		}
		if (found == nil) != (want == "") || found != nil && !strings.Contains(found.Error(), want) {
			t.Errorf("%s: expected %q, found %v", expression, want, found)
		}
	}
}

// suggestion is a command line in a message, without the program's name.
type suggestion struct {
	args []string
	// reference is set if the message only refers to the command.
	reference bool
}

func (s suggestion) String() string { return "federator " + strings.Join(s.args, " ") }

var (
	// notAMessage matches signature contexts, protocol greetings, names in certificates, labels of
	// tokens and evacuations, and the echo of a command that the demo has run.
	notAMessage = regexp.MustCompile(`^federator (.* v?1[\n\x00]$|root |bundle endpoint$|unlink$|join \$TOKEN )|^for federator join `)
	programName = regexp.MustCompile(`(?:^|[^\w/.-])federator `)
	// commandEnd is the punctuation or shell syntax that ends a command in a sentence.
	commandEnd = regexp.MustCompile("[\n\"`;)]|[,:?](\\s|$)|\\b\\.(\\s|$)|\x00\\.(\\s|$)| [|<>#&(]")
	// exampleWord is a word of a shell command, or what ends the command.
	exampleWord = regexp.MustCompile(`"[^"]*"|'[^']*'|\n|\S+`)
	placeholder = regexp.MustCompile(`^[A-Z$]|` + unknown)
	plainWord   = regexp.MustCompile(`^[a-z][a-z-]*$`)
	// A command is only referred to if it is the subject or the source of something.
	referenceBefore = regexp.MustCompile("(^|\\b(by|of|from|for|that|what|whether|is|earlier|one)) ?[\"`]?$")
	referenceAfter  = regexp.MustCompile("^[\"`]? (prints|printed|lists|made|makes|wrote|writes|runs|running|takes|keeps|says|shows|does|is|has)\\b")
	// nounBefore, verbAfter and proseAfter recognize "federator" as the name of the product or of an object.
	nounBefore = regexp.MustCompile(`(?i)\b(a|an|the|this|that|no|of|another|older|newer|which|` +
		`install|upgrade|statefulset|clusterrole|rolebinding|configmap|service|budget|account|namespace|user) $`)
	// verbAfter recognizes a sentence such as "federator checks only ...", unless commandBefore
	// shows that it is a misspelled command.
	verbAfter     = regexp.MustCompile(`^[a-z]+s\b`)
	commandBefore = regexp.MustCompile("(?i)(\\b(run|see|with) |[\"`(])$")
	proseAfter    = regexp.MustCompile(`^(a|an|the|in|on|at|to|for|from|with|without|as|and|or|but|if|that|which|there|here|first|` +
		`again|also|only|then|now|still|never|always|itself|is|was|has|had|does|did|can|cannot|may|must|will|would|` +
		`links|runs|run|reads|needs|uses|shows|lists|prints|says|supports|requires|accepts|\w+ed)$`)
)

// suggestionsIn finds the command lines in a message.
func suggestionsIn(m message) (all []suggestion) {
	text := strings.ReplaceAll(m.text, "\\\n", " ")
	if notAMessage.MatchString(text) {
		return nil
	}
	for _, at := range programName.FindAllStringIndex(text, -1) {
		before, rest := text[:at[1]-len("federator ")], text[at[1]:]
		if m.kind == helpExample {
			all = append(all, suggestion{args: shellWords(rest)})
			continue
		}
		line := rest
		if end := commandEnd.FindStringIndex(rest); end != nil {
			line = rest[:end[0]]
		}
		isSubject := verbAfter.MatchString(rest) && !commandBefore.MatchString(before)
		maybeNoun := nounBefore.MatchString(before) || isSubject
		args, prose := commandWords(strings.Fields(line), maybeNoun)
		if len(args) == 0 {
			continue
		}
		after := strings.TrimRight(" "+strings.Join(prose, " "), " ") + rest[len(line):]
		justBefore := before[max(0, len(before)-12):] // long enough for any word of referenceBefore
		isReference := (before != "" && referenceBefore.MatchString(justBefore)) || referenceAfter.MatchString(after)
		all = append(all, suggestion{args: args, reference: m.kind == helpText || isReference})
	}
	return all
}

// shellWords returns the words of the first command in a script.
func shellWords(script string) (words []string) {
	for _, word := range exampleWord.FindAllString(script, -1) {
		if strings.ContainsAny(word[:1], "\n|<>#&;") {
			break
		}
		words = append(words, strings.Trim(word, `"'`))
	}
	return words
}

// commandWords splits the words after "federator" into a command line and the prose that follows
// it. Placeholders are replaced with valid values. maybeNoun is set if "federator" may be the name of the product here,
// so that an unknown first word is prose and not a misspelled command.
func commandWords(words []string, maybeNoun bool) (args, prose []string) {
	cmd := lookupTree()
	for ; len(words) > 0; words = words[1:] {
		word := words[0]
		name, hasComputedSuffix := strings.CutSuffix(word, unknown) // as in the expression "federator ca csr" + flags
		subcommand := slices.IndexFunc(cmd.Commands(), func(c *cobra.Command) bool { return c.Name() == name || c.HasAlias(name) })
		switch {
		case subcommand >= 0:
			cmd = cmd.Commands()[subcommand]
			args = append(args, name)
			if hasComputedSuffix {
				return args, nil
			}
		case len(args) == 0 && (maybeNoun || !plainWord.MatchString(word)), proseAfter.MatchString(word), word == "...":
			return args, words // the prose begins here
		case strings.HasPrefix(word, "-") && word != "-":
			args = append(args, strings.ReplaceAll(word, unknown, ""))
			if f := flagNamed(cmd, word); f != nil && f.NoOptDefVal == "" && len(words) > 1 {
				words = words[1:]
				args = append(args, valueFor(f, words[0]))
			}
		case placeholder.MatchString(word) && len(cmd.ValidArgs) > 0:
			args = append(args, cmd.ValidArgs[0])
		case !plainWord.MatchString(word) || cmd.HasSubCommands() || slices.Contains(cmd.ValidArgs, word):
			args = append(args, strings.ReplaceAll(word, unknown, "VALUE"))
		default:
			return args, words
		}
	}
	return args, nil
}

func flagNamed(cmd *cobra.Command, word string) *pflag.Flag {
	if name, long := strings.CutPrefix(word, "--"); long {
		return cmd.Flag(name)
	}
	return cmp.Or(cmd.Flags().ShorthandLookup(word[1:2]), cmd.Root().PersistentFlags().ShorthandLookup(word[1:2]))
}

// valueFor returns a valid value of the flag in place of a placeholder.
func valueFor(f *pflag.Flag, word string) string {
	if !placeholder.MatchString(word) {
		return word
	}
	switch f.Value.Type() {
	case "duration":
		return "1h"
	case "int", "uint32":
		return "1"
	}
	return strings.ToLower(strings.ReplaceAll(word, unknown, "VALUE"))
}

// lookupTree is for finding commands and flags by name. Parsing changes a tree, and so needs a new one.
var lookupTree = sync.OnceValue(newCommandTree)

// newCommandTree returns the real command line with commands that do nothing.
func newCommandTree() *cobra.Command {
	all := allCommands()
	for _, cmd := range all {
		cmd.Run, cmd.RunE = nil, func(*cobra.Command, []string) error { return nil }
		if cmd.Annotations == nil {
			cmd.Annotations = map[string]string{}
		}
		cmd.Annotations[usage.Service] = "yes" // so that it installs no signal handler
	}
	all[0].SetOut(io.Discard)
	all[0].SetErr(io.Discard)
	return all[0]
}

// parse validates the subcommand and the flags and, unless the suggestion is a reference, the
// arguments and the required flags.
func (s suggestion) parse() error {
	root := newCommandTree()
	root.InitDefaultHelpCmd() // as Execute does
	if !s.reference {
		root.SetArgs(s.args)
		err := root.Execute()
		if last := len(s.args) - 1; err != nil && s.args[last] == "VALUE" && (suggestion{args: s.args[:last]}).parse() == nil {
			return nil // the last word is computed at run time, and may be empty or a flag instead of an argument
		}
		return err
	}
	cmd, rest, err := root.Find(s.args)
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	if err := cmd.ParseFlags(rest); err != nil && !strings.Contains(err.Error(), "needs an argument") {
		return err
	}
	if extra := cmd.Flags().Args(); len(extra) > 0 && cmd.HasSubCommands() {
		return fmt.Errorf("unknown command %q", extra[0])
	}
	return nil
}
