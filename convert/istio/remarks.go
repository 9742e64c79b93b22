package istio

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/internal/yamlfile"
)

// Remark tells the user about one place of the input.
type Remark struct {
	File string `json:"file"`
	Line int    `json:"line"`
	// Object is the kind and the name, and Field the path in it. Field is empty for the whole object.
	Object string `json:"object"`
	Field  string `json:"field,omitempty"`
	Text   string `json:"text"`
	// ChangesBehavior is false if the result still does what Istio does.
	ChangesBehavior bool `json:"changesBehavior"`

	position int
}

// String returns a line that starts with FILE:LINE.
func (r Remark) String() string {
	level := "note"
	if r.ChangesBehavior {
		level = "warning"
	}
	return fmt.Sprintf("%s:%d: %s: %s: %s", r.File, r.Line, level, strings.TrimSuffix(r.Object+": "+r.Field, ": "), r.Text)
}

// remarks is a set, because one rule of the input is converted for many hosts and ports.
type remarks map[Remark]bool

func (rs *remarks) add(n *node, changes bool, format string, args []any) {
	if *rs == nil {
		*rs = remarks{}
	}
	(*rs)[Remark{
		File:            n.source.file,
		Line:            n.line,
		Object:          n.source.String(),
		Field:           n.path(),
		Text:            fmt.Sprintf(format, args...),
		ChangesBehavior: changes,
		position:        n.source.position,
	}] = true
}

// warn says that the result behaves differently. The fields of n must still be accounted for.
func (rs *remarks) warn(n *node, format string, args ...any) { rs.add(n, true, format, args) }

// note is warn for a difference that no request notices.
func (rs *remarks) note(n *node, format string, args ...any) { rs.add(n, false, format, args) }

// report is a warning that accounts for everything in n.
func (rs *remarks) report(n *node, format string, args ...any) {
	n.mark(reported)
	rs.warn(n, format, args...)
}

// dismiss is a note that accounts for everything in n.
func (rs *remarks) dismiss(n *node, format string, args ...any) {
	n.mark(reported)
	rs.note(n, format, args...)
}

func (rs *remarks) sortedRemarks() (all []Remark) {
	for r := range *rs {
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b Remark) int {
		return cmp.Or(cmp.Compare(a.position, b.position), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Field, b.Field),
			cmp.Compare(a.String(), b.String()))
	})
	return all
}

// reportLeftovers gives a remark to each value that no reader has used, so a reader cannot lose one by overlooking it.
func (c *conversion) reportLeftovers() {
	for _, n := range c.mesh.nodes { // first, because an IstioOperator may contain them
		c.reportUnread(n, meshConfigKind, "")
	}
	for _, s := range c.sources {
		switch {
		case s.isIstio() && rowsOf(s.kind) == nil:
			c.report(s.root, "not converted: %s", otherKindAdvice(s.kind))
		case s.isIstio():
			c.reportUnread(s.root, s.kind, "")
		}
	}
}

// reportUnread searches a value whose field is written as in [Kinds].
func (c *conversion) reportUnread(n *node, kind, field string) {
	switch n.outcome {
	case unread:
		c.reportField(n, findRow(kind, field))
	case read:
		for _, child := range n.children {
			c.reportUnread(child, kind, subfield(field, child.key))
		}
	}
}

// reportField never prints the value of an unknown field, which may be a secret.
func (c *conversion) reportField(n *node, row *Row) {
	switch {
	case n.expected != "" && n.shape == scalarShape:
		c.report(n, "not converted: expected %s, found %q", n.expected, yamlfile.Clip(n.scalar))
	case n.expected != "":
		c.report(n, "not converted: expected %s", n.expected)
	case row == nil:
		c.report(n, "not converted, because the field is unknown; check its spelling and its indentation")
	case n.isEmpty() || row.NoEffect || slices.Contains(strings.Fields(row.idle), n.scalar):
		n.mark(skipped)
	case row.Advice != "":
		c.report(n, "not converted: %s", strings.ReplaceAll(row.Advice, "`", ""))
	default:
		c.report(n, "not converted, because it does not apply together with the fields beside it; remove it, or them")
	}
}
