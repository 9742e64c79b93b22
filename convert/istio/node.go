package istio

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/yamlfile"
)

// node is a value of the input, which records what became of it. Its methods accept a nil receiver, which stands for a
// missing field. One that finds a value of the wrong type leaves it unread, and returns the zero value.
type node struct {
	source *source
	parent *node
	// key is the name of a field, and index the position of a list's item.
	key      string
	index    int
	line     int
	shape    shape
	scalar   string
	children []*node

	outcome outcome
	// expected describes the value that a reader wanted instead.
	expected string
}

type shape uint8

const (
	nullShape shape = iota
	scalarShape
	objectShape
	listShape
)

type outcome uint8

const (
	unread   outcome = iota
	read             // a scalar was used; the children of other values have outcomes of their own
	skipped          // it has no effect, and neither have its children
	reported         // a remark names it, for all its children
)

// mark records an outcome, and that the values around n were read.
func (n *node) mark(o outcome) {
	if n == nil {
		return
	}
	n.outcome = max(n.outcome, o)
	for p := n.parent; p != nil && p.outcome == unread; p = p.parent {
		p.outcome = read
	}
}

// is reports whether n has a shape, and then marks it as read.
func (n *node) is(s shape, expected string) bool {
	switch {
	case n == nil:
		return false
	case n.shape == s && n.expected == "":
		n.mark(read)
		return true
	}
	n.expected = cmp.Or(n.expected, expected)
	return false
}

// refuse makes a value unread again, because it is not what a reader expects.
func (n *node) refuse(expected string) {
	if n != nil && n.outcome <= read {
		n.mark(read)
		n.outcome = unread
		n.expected = expected
	}
}

// entries returns the fields of an object.
func (n *node) entries() []*node {
	if !n.is(objectShape, "fields") {
		return nil
	}
	return n.children
}

// get follows a path of fields. A field whose value is null counts as missing, as it does in Kubernetes.
func (n *node) get(keys ...string) *node {
	for _, key := range keys {
		n = lists.First(n.entries(), func(field *node) bool { return field.key == key })
		if n == nil {
			return nil
		}
		if n.shape == nullShape {
			n.mark(read)
			return nil
		}
	}
	return n
}

func (n *node) items() []*node {
	if !n.is(listShape, "a list") {
		return nil
	}
	return n.children
}

func (n *node) text() string {
	if !n.is(scalarShape, "text") {
		return ""
	}
	return n.scalar
}

func (n *node) texts() (all []string) {
	for _, item := range n.items() {
		if item.is(scalarShape, "text") {
			all = append(all, item.scalar)
		}
	}
	return all
}

func (n *node) labels() labels {
	all := labels{}
	for _, field := range n.entries() {
		if field.is(scalarShape, "text") {
			all[field.key] = field.scalar
		}
	}
	return all
}

// oneOf returns one of the values, of which the first is the default. It returns "" for any other.
func (n *node) oneOf(values ...string) string {
	if n == nil {
		return values[0]
	}
	if text := n.text(); slices.Contains(values, text) {
		return text
	}
	n.refuse("one of " + strings.Join(values, ", "))
	return ""
}

func (n *node) flag() bool {
	value, ok := yamlfile.Bool(n.text())
	if !ok {
		n.refuse("true or false")
	}
	return value
}

// number returns a whole number that is not negative.
func (n *node) number(most uint32) uint32 {
	value, ok := yamlfile.WholeNumber(n.text())
	if !ok || value < 0 || value > int64(most) {
		n.refuse(fmt.Sprint("a number from 0 to ", most))
		return 0
	}
	return uint32(value)
}

func (n *node) port() uint16 { return uint16(n.number(math.MaxUint16)) }

// limit returns nil for zero, which in Istio means that there is no limit.
func (n *node) limit() *uint32 {
	if value := n.number(math.MaxInt32); value > 0 {
		return &value
	}
	return nil
}

func (n *node) percentage() float64 {
	value, err := strconv.ParseFloat(n.text(), 64)
	if err != nil || !(value >= 0 && value <= 100) {
		n.refuse("a percentage from 0 to 100")
		return 0
	}
	return value
}

func (n *node) duration() *traffic.Duration {
	value, err := time.ParseDuration(n.text())
	if err != nil || value < 0 || value%time.Millisecond != 0 {
		n.refuse("a duration in whole milliseconds, such as 500ms or 1m30s")
		return nil
	}
	return new(traffic.Duration(value))
}

// isEmpty reports whether a value holds nothing.
func (n *node) isEmpty() bool { return n == nil || n.scalar == "" && len(n.children) == 0 }

// firstUnread returns a value in n that no reader has used, or nil.
func (n *node) firstUnread() *node {
	switch {
	case n == nil || n.outcome > read:
		return nil
	case n.outcome == unread:
		return n
	}
	for _, child := range n.children {
		if found := child.firstUnread(); found != nil {
			return found
		}
	}
	return nil
}

// hasRemark reports whether a value in n has been reported.
func (n *node) hasRemark() bool {
	return n != nil && (n.outcome == reported || n.outcome == read && slices.ContainsFunc(n.children, (*node).hasRemark))
}

// path returns the place of a value in its object, such as spec.http[0].timeout.
func (n *node) path() string {
	switch {
	case n.parent == nil:
		return ""
	case n.parent.shape == listShape:
		return fmt.Sprintf("%s[%d]", n.parent.path(), n.index)
	}
	return strings.TrimPrefix(fmt.Sprintf("%s.%.100s", n.parent.path(), n.key), ".")
}
