package kinds

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrUnknown is the error of [Registry.Lookup].
var ErrUnknown = errors.New("unknown kind")

// Registry lists kinds in the order in which they are written. A kind comes after the kinds that
// it refers to, and objects are deleted in the reverse order.
type Registry []*Kind

// DeclaredByTest is added to the built-in kinds. Only package kindtest sets it.
var DeclaredByTest Registry

// Where returns the kinds for which a condition holds.
func (r Registry) Where(holds func(*Kind) bool) Registry {
	return slices.DeleteFunc(slices.Clone(r), func(k *Kind) bool { return !holds(k) })
}

// Named returns the kind whose [Info.Name] is name, or nil.
func (r Registry) Named(name string) *Kind {
	return r.find(func(k *Kind) bool { return k.Name == name })
}

// Lookup finds a kind by a word from the command line: its name, its plural or an alias. Case and
// hyphens do not matter, so "export-rules" finds ExportRule.
func (r Registry) Lookup(word string) (*Kind, error) {
	plain := strings.ReplaceAll(strings.ToLower(word), "-", "")
	k := r.find(func(k *Kind) bool {
		return plain == strings.ToLower(k.Name) || plain == k.Plural || slices.Contains(k.Aliases, plain)
	})
	if k == nil {
		return nil, fmt.Errorf("%w %.100q; the kinds are %s", ErrUnknown, word, r.list(func(k *Kind) string { return k.Plural }))
	}
	return k, nil
}

func (r Registry) find(match func(*Kind) bool) *Kind {
	if i := slices.IndexFunc(r, match); i >= 0 {
		return r[i]
	}
	return nil
}

func (r Registry) list(name func(*Kind) string) string {
	var names []string
	for _, k := range r {
		names = append(names, name(k))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
