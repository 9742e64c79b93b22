package agent

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/laptop"
)

// AddContext adds a kubeconfig context to a problem's subject and to the commands that it suggests.
// The replica does not know the context, and the commands must not run against another cluster.
// For example, "run federator status" becomes "run federator status --context us-west".
func AddContext(root *cobra.Command, context, installNamespace string, p *pb.Problem) {
	if prefix := "context " + context; p.GetSubject() != prefix {
		p.Subject = prefix + ": " + p.GetSubject()
	}
	if p.GetCausedBy() != "" { // CausedBy begins with a subject, which needs the same prefix
		p.CausedBy = "context " + context + ": " + p.GetCausedBy()
	}
	kubectl := "kubectl --context " + strings.ReplaceAll(context, "$", "$$") // $ is special in a replacement
	p.Action = regexp.MustCompile(`\bkubectl (-n|get) `).ReplaceAllString(p.GetAction(), kubectl+" $1 ")
	var action strings.Builder
	for _, clause := range clauses.FindAllString(p.GetAction(), -1) {
		action.WriteString(insertFlags(root, clause, contextFlags(contextFor(clause, context), installNamespace)))
	}
	p.Action = action.String()
}

// WithContext adds the user's context to the suggested commands that work in any cluster. Others, such as those for keys and members,
// are often meant for another cluster, and so may be a command in a clause that already names a context.
func WithContext(root *cobra.Command, context, installNamespace, text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		for _, clause := range clauses.FindAllString(line, -1) {
			if worksAnywhere.MatchString(clause) && !strings.Contains(clause, "--context") {
				flags := contextFlags(contextFor(clause, output.ShellQuote(context)), installNamespace)
				clause = worksAnywhere.ReplaceAllStringFunc(clause, func(command string) string { return insertFlags(root, command, flags) })
			}
			out.WriteString(clause)
		}
	}
	return out.String()
}

func contextFlags(context, installNamespace string) string {
	if installNamespace == "" || installNamespace == laptop.DefaultNamespace {
		return " --context " + context
	}
	return " --context " + context + " --federator-namespace " + installNamespace
}

var (
	// clauses splits a remedy (a problem's Action) after each semicolon and sentence.
	clauses = regexp.MustCompile(`(?s).+?(?:[;.] |$)`)
	// worksAnywhere matches those commands, with the words that may name a subcommand.
	worksAnywhere = regexp.MustCompile(
		`\bfederator (check|drill|endpoints|evacuate|explain|failback|get|rollout|services|status|top|what-if)\b( [a-z-]+)*`)
	// otherRegion matches "in region NAME: federator ..." and its variants.
	otherRegion = regexp.MustCompile(`\bin (?:(?:the authority )?region ([a-z0-9-]+)|another region|that region): federator `)
)

// contextFor returns the context for the commands in a clause of a remedy: that of the cluster
// that was checked, or a placeholder if they must run in another region.
func contextFor(clause, checked string) string {
	m := otherRegion.FindStringSubmatch(clause)
	if m == nil {
		return checked
	}
	// m[1] is the region. It is empty if the text names none.
	return "CONTEXT-IN-" + strings.ToUpper(cmp.Or(m[1], "another-region"))
}

// insertFlags adds flags to each federator command in text that accepts --context and has either
// no context or the placeholder CLUSTER. Other text is unchanged.
func insertFlags(root *cobra.Command, text, flags string) string {
	var out strings.Builder
	copied := 0 // text before this offset is already in out
	for _, at := range regexp.MustCompile(`\bfederator((?: [a-z][a-z-]*)+)`).FindAllStringSubmatchIndex(text, -1) {
		wordsStart, wordsEnd := at[2], at[3] // the words after "federator"
		cmd, length := commandIn(root, text[wordsStart:wordsEnd])
		end := wordsStart + length
		rest := regexp.MustCompile(`^ --context CLUSTER([ ),;]|$)`).ReplaceAllString(text[end:], "$1") // drops the placeholder
		acceptsContext := !cmd.HasSubCommands() && cmd.Annotations[usage.Local] == ""
		if !acceptsContext || strings.HasPrefix(rest, " --context ") {
			continue
		}
		out.WriteString(text[copied:end] + flags)
		copied = len(text) - len(rest)
	}
	return out.String() + text[copied:]
}

// commandIn returns the command that words begin with, or root, and the offset after its name.
func commandIn(root *cobra.Command, words string) (cmd *cobra.Command, end int) {
	cmd = root
	for _, word := range strings.Fields(words) {
		i := slices.IndexFunc(cmd.Commands(), func(c *cobra.Command) bool { return c.Name() == word || c.HasAlias(word) })
		if i < 0 {
			break
		}
		cmd = cmd.Commands()[i]
		end += len(" ") + len(word)
	}
	return cmd, end
}
