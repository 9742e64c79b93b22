package kinds

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/internal/brief"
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

// istioKinds maps the kinds of Istio to those that replace them.
var istioKinds = map[string]string{
	"VirtualService":        "an HTTPRoute or a GRPCRoute",
	"DestinationRule":       "a TrafficPolicy",
	"AuthorizationPolicy":   "an AccessPolicy",
	"PeerAuthentication":    "an MTLSPolicy",
	"RequestAuthentication": "an EdgePolicy",
}

// unknownKind says what to write in place of a kind. found describes the name for a message.
func (r Registry) unknownKind(name, found string) string {
	if ours, isIstio := istioKinds[name]; isIstio {
		return fmt.Sprintf(`federator does not read Istio's %s; write %s instead, or run "federator convert istio -f FILE"`, name, ours)
	}
	k, err := r.Lookup(name)
	if err != nil && name != "UDPRoute" { // which is no misspelt TCPRoute
		k = r.find(func(k *Kind) bool { return isMisspelt(name, k.Name) })
	}
	if k != nil {
		return fmt.Sprintf("unknown kind %s; did you mean %s?", found, k.Name)
	}
	return fmt.Sprintf("expected one of %s, found %s; use kubectl apply for Kubernetes objects", r.list(func(k *Kind) string { return k.Name }), found)
}

// isMisspelt reports whether a name has one letter too few or too many, or up to two wrong ones. A larger
// difference would take kinds of Kubernetes for ours.
func isMisspelt(written, kind string) bool {
	distance := brief.EditDistance(written, kind)
	return distance == 1 || distance == 2 && len(written) == len(kind)
}
