package convert

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/internal/lists"
)

// note tells the user about one thing that the services file does not have, or has in
// another form. It collects all places of one service that have the same explanation.
type note struct {
	subject, text string
	keys          []string
	line, places  int
}

// notes are the notes of a conversion, in the order in which they arose.
type notes struct {
	list   []*note
	byText map[[2]string]*note
	named  map[noteKey]bool
	// incomplete is set by [notes.report].
	incomplete bool
}

type noteKey struct {
	note *note
	key  string
}

func (n *note) String() string {
	var where []string
	if len(n.keys) > 0 {
		where = append(where, strings.Join(n.keys, ", "))
	}
	if n.places > 1 {
		where = append(where, fmt.Sprintf("line %d and %d more", n.line, n.places-1))
	} else if n.places == 1 {
		where = append(where, fmt.Sprintf("line %d", n.line))
	}
	text := n.text
	if n.subject != "" {
		text = n.subject + ": " + text
	}
	if len(where) > 0 {
		text += " (" + strings.Join(where, "; ") + ")"
	}
	return text
}

func (ns *notes) strings() []string {
	return lists.Strings(ns.list)
}

// remark adds a note about a value, or about the whole input if v is nil. The keys of the
// value must still be accounted for.
func (ns *notes) remark(v *value, format string, args ...any) {
	id := [2]string{"", fmt.Sprintf(format, args...)}
	for p := v; p != nil && id[0] == ""; p = p.parent {
		id[0] = p.subject
	}
	n := ns.byText[id]
	if n == nil {
		if ns.byText == nil {
			ns.byText, ns.named = map[[2]string]*note{}, map[noteKey]bool{}
		}
		n = &note{subject: id[0], text: id[1]}
		ns.byText[id], ns.list = n, append(ns.list, n)
	}
	if v == nil {
		return
	}
	if n.places++; n.places == 1 {
		n.line = v.line
	}
	if named := (noteKey{n, v.key}); v.key != "" && !ns.named[named] {
		ns.named[named] = true
		n.keys = append(n.keys, fmt.Sprintf("%q", v.key))
	}
}

// report adds a note that accounts for a value and everything in it. Notes name keys and
// never print the values of unknown keys, which may be secrets.
func (ns *notes) report(v *value, format string, args ...any) {
	if v != nil {
		v.mark(reported)
		ns.incomplete = true
		ns.remark(v, format, args...)
	}
}

// keyRules say what becomes of the keys of an object that its reader has not converted.
type keyRules struct {
	// ignored keys have no effect on which endpoints a client gets. README.md lists them.
	ignored []string
	// unsupported keys are reported with an explanation, unless their value is empty.
	unsupported map[string]string
	// others explains all other keys; "" leaves them to [notes.reportUnread].
	others string
}

// apply applies rules to the unread keys of an object.
func (ns *notes) apply(o *value, rules keyRules) {
	for _, field := range o.fields() {
		switch why := rules.unsupported[field.match]; {
		case field.outcome != unread:
		case slices.Contains(rules.ignored, field.match) || why != "" && field.empty():
			field.mark(ignored)
		case why != "":
			ns.report(field, "%s", why)
		case rules.others != "":
			ns.report(field, "%s", rules.others)
		}
	}
}

// reportUnread reports every value that was not converted, ignored or reported. It runs
// after every conversion, so a reader cannot lose a key by overlooking it.
func (ns *notes) reportUnread(v *value) {
	for _, child := range v.children {
		switch child.outcome {
		case unread:
			ns.report(child, "a key is left out because it is unknown, is repeated or has an unexpected value")
		case read:
			ns.reportUnread(child)
		}
	}
}
