package convert

import (
	"slices"
	"strconv"
	"strings"
)

// value is a node of the input. It records what became of it, so that the conversion can
// report every key that no reader has used. Its methods accept a nil receiver, which
// stands for a missing key.
type value struct {
	// key is the node's key as written; an item of a list has the key of the list.
	// match is the key in the form in which readers ask for it.
	key, match string
	line       int
	shape      shape
	scalar     string // "" for null
	children   []*value
	parent     *value

	outcome outcome
	subject string // what notes about this node and its children begin with
}

type shape uint8

const (
	scalarShape shape = iota
	objectShape
	listShape
)

// outcome says what became of a value.
type outcome uint8

const (
	unread   outcome = iota
	read             // a scalar was converted; the children of other values have outcomes of their own
	ignored          // it is on an ignore list, with all its children
	reported         // a note names it, for all its children
)

// foldKey returns a key as Consul's definitions and API answers share it: in lower case
// and without underscores.
func foldKey(key string) string { return strings.ReplaceAll(strings.ToLower(key), "_", "") }

// mark records an outcome, and that the values around v were read.
func (v *value) mark(o outcome) {
	if v == nil {
		return
	}
	v.outcome = max(v.outcome, o)
	for p := v.parent; p != nil && p.outcome == unread; p = p.parent {
		p.outcome = read
	}
}

// fields returns the keys of an object with their values.
func (v *value) fields() []*value {
	if v == nil || v.shape != objectShape {
		return nil
	}
	return v.children
}

// peek returns the value of a key without marking it. The last of a repeated key counts.
func (v *value) peek(key string) *value {
	for _, child := range slices.Backward(v.fields()) {
		if child.match == key {
			return child
		}
	}
	return nil
}

// peekText returns the scalar of a key without marking it.
func (v *value) peekText(key string) string {
	if child := v.peek(key); child != nil {
		return child.scalar
	}
	return ""
}

// has reports whether one of the keys has a value that is not empty.
func (v *value) has(keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool { return !v.peek(key).empty() })
}

// take returns a scalar and marks it as converted. Other values stay unread.
func (v *value) take() string {
	if v == nil || v.shape != scalarShape {
		return ""
	}
	v.mark(read)
	return v.scalar
}

// text takes the scalar of a key.
func (v *value) text(key string) string { return v.peek(key).take() }

// flag takes the boolean of a key. Any other value stays unread.
func (v *value) flag(key string) bool {
	on, err := strconv.ParseBool(v.peekText(key))
	if err == nil || v.peek(key).empty() {
		v.peek(key).mark(read)
	}
	return on
}

// items returns v, or the items of a list and of the lists in it. It leaves out null and
// marks nothing but null and empty lists.
func (v *value) items() (out []*value) {
	switch {
	case v == nil:
	case v.shape == objectShape || v.scalar != "":
		return []*value{v}
	case len(v.children) == 0:
		v.mark(read)
	default:
		for _, child := range v.children {
			out = append(out, child.items()...)
		}
	}
	return out
}

// all returns the items of a key that may be repeated, as blocks are in HCL.
func (v *value) all(key string) (out []*value) {
	for _, child := range v.fields() {
		if child.match == key {
			out = append(out, child.items()...)
		}
	}
	return out
}

// objects returns those of a key's items that are objects, and marks them as read.
func (v *value) objects(key string) []*value {
	out := slices.DeleteFunc(v.all(key), func(item *value) bool { return item.shape != objectShape })
	for _, o := range out {
		o.mark(read)
	}
	return out
}

// object returns the object of a key that is expected once. If there are several, the
// keys of all but the last stay unread.
func (v *value) object(key string) *value {
	if all := v.objects(key); len(all) > 0 {
		return all[len(all)-1]
	}
	return nil
}

// empty reports whether a value holds only zero values, which APIs print for settings
// that were never made.
func (v *value) empty() bool {
	if v == nil {
		return true
	}
	zero := v.scalar == "" || v.scalar == "0" || v.scalar == "false"
	return zero && !slices.ContainsFunc(v.children, func(child *value) bool { return !child.empty() })
}
