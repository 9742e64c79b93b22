package access

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Server describes one listening port of a server.
type Server struct {
	TrustDomain string
	// Callers are the SPIFFE IDs that mTLS admits; a final * stands for any rest. They are nil on a
	// plaintext port.
	Callers []string
	// GRPC is true if every request is a gRPC call, whatever the port declares.
	GRPC bool
	// Scopes must all allow a request.
	Scopes []Scope
}

// Table is what a server enforces. Each caller belongs to the first class that includes it, and a
// caller without a class is denied.
type Table []Class

// Class is a group of callers that the policies treat alike.
type Class struct {
	// Caller is a SPIFFE ID, which may end in *. It is empty on a plaintext port.
	Caller string
	Grant
	// DryRun is the grant if the dry-run policies were enforced. It is nil unless that may deny more.
	DryRun *Grant
}

// Grant says which requests of a caller are allowed. The zero Grant allows all.
type Grant struct {
	// Denied is true if the caller has no access. The other fields are then empty.
	Denied bool
	// A request must match nothing in Deny, and one entry of every list in Allow.
	Deny  []Match
	Allow [][]Match
}

// Match is a condition on an HTTP request. An empty field matches everything.
type Match struct {
	// Methods are separated by "|".
	Methods string
	// Path is written as in a rule. See [PathParsing.AllowedPath] and [PathParsing.DeniedPath].
	Path string
	// Parsing is that of the path's policy. It is zero without a path.
	Parsing PathParsing
}

// String is part of the names of Envoy's filter chains, which must stay the same in every release.
func (m Match) String() string {
	if m.Parsing == (PathParsing{}) {
		return fmt.Sprintf("{%s %s}", m.Methods, m.Path)
	}
	return fmt.Sprintf("{%s %s %v}", m.Methods, m.Path, m.Parsing)
}

// NeedsHTTP reports whether the server has to read requests to enforce the grant.
func (g *Grant) NeedsHTTP() bool { return len(g.Deny)+len(g.Allow) > 0 }

// Covers reports whether g certainly allows everything that other allows.
func (g *Grant) Covers(other *Grant) bool {
	if other.Denied || g.Denied {
		return other.Denied
	}
	for _, wide := range g.Allow {
		if !slices.ContainsFunc(other.Allow, func(narrow []Match) bool { return subset(narrow, wide) }) {
			return false
		}
	}
	return subset(g.Deny, other.Deny)
}

func subset(part, whole []Match) bool {
	in := make(map[Match]bool, len(whole))
	for _, m := range whole {
		in[m] = true
	}
	return !slices.ContainsFunc(part, func(m Match) bool { return !in[m] })
}

// Governs reports whether a policy applies to a server.
func (s *Set) Governs(server Server) bool {
	return slices.ContainsFunc(server.Scopes, func(scope Scope) bool { return len(s.layers(scope, true)) > 0 })
}

// Compile returns the table of a server. Without policies it has a class for each of server.Callers.
func (s *Set) Compile(server Server) (t Table) {
	enforced := s.bind(server, false)
	withDryRun := s.bind(server, true)
	needed := server.classes(enforced)
	for _, caller := range server.classes(withDryRun) {
		class := Class{Caller: caller, Grant: server.grant(enforced, caller)}
		if dry := server.grant(withDryRun, caller); !dry.Covers(&class.Grant) {
			class.DryRun = &dry
		}
		wider := t.ClassOf(caller)
		switch _, named := slices.BinarySearch(needed, caller); {
		case class.Denied && wider.Denied:
		case !named && class.DryRun == nil && wider.DryRun == nil:
		default:
			t = slices.Insert(t, 0, class) // a wildcard sorts before the IDs that it includes
		}
	}
	return t
}

// ClassOf returns the class of a caller, which may end in *.
func (t Table) ClassOf(caller string) *Class {
	for i := range t {
		if t[i].Caller == "" || Includes(t[i].Caller, caller) {
			return &t[i]
		}
	}
	return &Class{Grant: Grant{Denied: true}}
}

// Exceptions returns the classes that take some callers out of the class at an index.
func (t Table) Exceptions(index int) Table {
	if !strings.HasSuffix(t[index].Caller, "*") {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t[:index]), func(c Class) bool { return !Includes(t[index].Caller, c.Caller) })
}

// Covers reports whether t certainly allows everything that an earlier table allowed.
func (t Table) Covers(earlier Table) bool {
	return !slices.ContainsFunc(slices.Concat(t, earlier), func(c Class) bool {
		return !t.ClassOf(c.Caller).Covers(&earlier.ClassOf(c.Caller).Grant)
	})
}

// portLayer is a layer with the port that it is evaluated for.
type portLayer struct {
	layer
	port Port
}

func (s *Set) bind(server Server, withDryRun bool) (all []portLayer) {
	for _, scope := range server.Scopes {
		if server.GRPC {
			scope.Port.Protocol = HTTP
		}
		for _, l := range s.layers(scope, withDryRun) {
			all = append(all, portLayer{l, scope.Port})
		}
	}
	return all
}

// classes returns, in ascending order, the admitted callers that mTLS or a rule names.
func (server *Server) classes(layers []portLayer) []string {
	if server.Callers == nil {
		return []string{""}
	}
	var named []string
	for _, l := range layers {
		for _, o := range l.layer {
			for _, rule := range slices.Concat(o.Policy.Allow, o.Policy.Deny) {
				for _, c := range slices.Concat(rule.Callers, rule.ExceptCallers) {
					named = append(named, c.ID(server.TrustDomain))
				}
			}
		}
	}
	named = slices.DeleteFunc(named, func(id string) bool {
		return !slices.ContainsFunc(server.Callers, func(admitted string) bool { return Includes(admitted, id) })
	})
	return slices.Compact(slices.Sorted(slices.Values(append(named, server.Callers...))))
}

func (server *Server) grant(layers []portLayer, caller string) (g Grant) {
	for _, l := range layers {
		denied := server.matches(l, caller, true)
		allowed := server.matches(l, caller, false)
		restricted := slices.ContainsFunc(l.layer, (*Object).restricts)
		invalid := slices.ContainsFunc(l.layer, func(o *Object) bool { return o.Invalid != "" })
		if invalid || slices.Contains(denied, Match{}) || restricted && len(allowed) == 0 {
			return Grant{Denied: true}
		}
		g.Deny = append(g.Deny, denied...)
		repeated := slices.ContainsFunc(g.Allow, func(other []Match) bool { return slices.Equal(other, allowed) })
		if restricted && !slices.Contains(allowed, Match{}) && !repeated {
			g.Allow = append(g.Allow, allowed)
		}
	}
	g.Deny = sorted(g.Deny)
	return g
}

// matches returns the conditions that remain of a layer's allow or deny rules for a caller.
func (server *Server) matches(l portLayer, caller string, deny bool) (all []Match) {
	for _, o := range l.layer {
		rules := o.Policy.Allow
		if deny {
			rules = o.Policy.Deny
		}
		for _, rule := range rules {
			if !rule.matchesPort(l.port, deny) || !rule.matchesCaller(caller, server.TrustDomain, deny) || server.GRPC && !rule.matchesMethod(http.MethodPost, deny) {
				continue
			}
			methods := strings.Join(slices.Sorted(slices.Values(rule.Methods)), "|")
			paths := rule.allPaths()
			if server.GRPC {
				methods = ""
			}
			if paths == nil {
				all = append(all, Match{Methods: methods})
			}
			for _, path := range paths {
				all = append(all, Match{methods, path, o.Policy.PathParsing})
			}
		}
	}
	return sorted(all)
}

// sorted makes a list independent of the order of the rules.
func sorted(list []Match) []Match {
	slices.SortFunc(list, func(a, b Match) int {
		return cmp.Or(
			strings.Compare(a.Methods, b.Methods),
			strings.Compare(a.Parsing.PercentEncoding, b.Parsing.PercentEncoding),
			strings.Compare(a.Parsing.Semicolons, b.Parsing.Semicolons),
			strings.Compare(a.Path, b.Path),
		)
	})
	return slices.Compact(list)
}
