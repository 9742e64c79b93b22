package health

import (
	"regexp"
	"slices"
	"strings"
)

// Command is a command line in the advice of a problem.
type Command struct {
	Line string
	// Destructive is true if it removes something, loses data or overrides a safety rule.
	Destructive bool
}

var (
	// commandStart matches the name of a program, unless it is that of a Kubernetes object.
	commandStart = regexp.MustCompile(`(?:^|[\s"(])(federator|kubectl) `)
	// nounBefore matches the text before a "federator" that is the name of the product or of an object.
	nounBefore = regexp.MustCompile(`(?i)\b(upgrade|clusterrole|role|that)\s*$`)
	// Advice can quote text that users wrote, so a command ends before anything that a shell would interpret.
	plainWord = regexp.MustCompile(`^[\w./:,=@-]+$`)
	// proseWord matches the words with which a sentence resumes after a command.
	proseWord = regexp.MustCompile(`^(a|after|again|against|and|are|as|at|because|before|by|cannot|does|first|for|from|has|here|if|in|` +
		`instead|is|it|lists|now|of|on|once|or|prints|runs|says|shows|so|that|the|then|there|to|until|was|when|where|which|while|with)$`)
	// takesName matches the commands whose next word is a name, even if that is also a word of prose.
	takesName   = regexp.MustCompile(` (leave|remove|evacuate|failback|maintenance|pod|--region|--cluster|--without|--network|-n)$`)
	destructive = regexp.MustCompile(`^federator (leave|restore|unlink|uninstall|region (remove|recover)|ca (takeover|taint)|` +
		`rollout (abort|promote))\b|^(federator( [a-z-]+){0,2}|kubectl.*) (delete|revoke|drain|rollout restart)( |$)|` +
		` --(force|compromised|loosen|uninstall|without)\b`)
)

// Commands returns the commands in a problem's advice, in order. The first is never destructive: the advice of
// this release begins with a harmless one, and that of a replica of an older release gets one.
func Commands(advice string) []Command {
	commands := CommandsIn(advice)
	if len(commands) > 0 && commands[0].Destructive {
		return slices.Insert(commands, 0, Command{Line: "federator status"})
	}
	return commands
}

// CommandsIn returns the commands that the advice itself names.
func CommandsIn(advice string) (commands []Command) {
	end := 0
	for _, at := range commandStart.FindAllStringSubmatchIndex(advice, -1) {
		start := at[2]
		if start < end || nounBefore.MatchString(advice[max(0, start-20):start]) {
			continue
		}
		line := commandAt(advice[start:])
		end = start + len(line)
		c := Command{Line: line, Destructive: destructive.MatchString(line)}
		if strings.Contains(line, " ") && !slices.Contains(commands, c) {
			commands = append(commands, c)
		}
	}
	return commands
}

// commandAt returns the command with which a text begins.
func commandAt(text string) string {
	line, rest, _ := strings.Cut(text, " ")
	if input, found := strings.CutPrefix(rest, "svid trust | kubectl "); found && line == "federator" { // the only pipeline in advice
		line = line + " svid trust | kubectl"
		rest = input
	}
	for written := range strings.SplitSeq(rest, " ") {
		word := strings.TrimRight(written, `.,;:")`)
		isName := takesName.MatchString(line) || line+" "+word == text // prose does not end with such a word
		if !plainWord.MatchString(word) || proseWord.MatchString(word) && !isName {
			break
		}
		line += " " + word
		if word != written {
			break
		}
	}
	return line
}
