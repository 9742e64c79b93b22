package istio

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// This file makes federator's order of matches choose what Istio's does. proof.go has the requests that it learns from.

// entry is a line of Istio's table for one host and port. The first that accepts a request gets it.
type entry struct {
	*match
	rule *httpRule
}

// candidate is a match of the result, with the entry whose requests it takes.
type candidate struct {
	traffic.Match
	// conditions are those of Match, in Istio's form.
	conditions []condition
	entry      int
	// newPath has the path of the rule's rewrite or redirect.
	newPath traffic.Rewrite
}

// solution is a converted table.
type solution struct {
	// entries ends with one for the requests that Istio answers with 404.
	entries []entry
	// candidates are in federator's order.
	candidates []*candidate
	// mayLeak is true if a request may match no candidate, and reach the routes of a wider host name.
	mayLeak bool
}

// solve converts a table, and warns of what differs. closed is true if a request without a match would reach the routes
// of a wider host name, and so needs a match that refuses it.
func (c *conversion) solve(entries []entry, closed bool) *solution {
	id := fmt.Sprint(closed, entries)
	if c.proofs[id] != nil {
		return c.proofs[id]
	}
	last := entries[len(entries)-1].rule
	notFound := &httpRule{node: last.owner.source.spec(), owner: last.owner, name: "not-found", fixed: &traffic.FixedResponse{Status: 404}}
	s := &solution{entries: append(slices.Clone(entries), entry{&match{node: notFound.node, uri: stringMatch{value: "/"}}, notFound})}
	c.proofs[id] = s
	p := c.newProof(s)
	reachable := p.reachableEntries()
	for i := range s.entries {
		if reachable[i] && (closed || i < len(entries)) {
			for _, path := range s.firstPaths(i) {
				s.add(s.newCandidate(i, path, s.entries[i].conditions))
			}
		}
	}
	// Each added match outranks one that took a request wrongly, so a few rounds suffice.
	const maxRounds = 20
	differences := p.differences()
	for round := 0; round < maxRounds && s.repairAll(p, differences); round++ {
		differences = p.differences()
	}
	if p.complete {
		s.candidates = slices.DeleteFunc(s.candidates, func(cand *candidate) bool { return p.outranked[cand] && !p.chosen[cand] })
	} else {
		c.warn(entries[0].rule.node.parent, "the matches are too complex to prove that each request gets the same rule; "+
			"test the important ones")
	}
	for _, cand := range s.candidates {
		s.entries[cand.entry].rule.asWritten().isUsed = true
	}
	s.mayLeak = closed && (!p.complete || slices.ContainsFunc(differences, func(d difference) bool { return d.chosen == nil }) ||
		len(s.candidates) >= traffic.MaxRules)
	c.warnOfDifferences(s, differences)
	return s
}

// replacesPrefix reports whether the entry's new path keeps a part of the request's. That requires a PathPrefix.
func (e entry) replacesPrefix() bool {
	return e.uri.kind == prefixMatch && e.rule.newPath != "" && !e.rule.replacesWholePath &&
		(e.rule.newPath != e.uri.value || e.uri.ignoreCase)
}

// firstPaths returns the paths with which the conversion of an entry begins.
func (s *solution) firstPaths(i int) []traffic.Match {
	e := s.entries[i]
	segments := traffic.Match{Path: strings.TrimSuffix(e.uri.value, "/")}
	switch {
	case e.replacesPrefix() && segments.IsValid(traffic.HTTPRoute):
		return []traffic.Match{segments}
	case e.replacesPrefix():
		return nil
	}
	// A regular expression would outrank the PathPrefix of an earlier entry.
	overlaps := func(earlier entry) bool {
		return earlier.replacesPrefix() &&
			(strings.HasPrefix(earlier.uri.value, e.uri.value) || strings.HasPrefix(e.uri.value, earlier.uri.value))
	}
	if e.uri.kind != prefixMatch || e.uri.ignoreCase || !slices.ContainsFunc(s.entries[:i], overlaps) ||
		!segments.IsValid(traffic.HTTPRoute) {
		return []traffic.Match{plainPath(e.uri)}
	}
	if strings.HasSuffix(e.uri.value, "/") {
		return []traffic.Match{segments}
	}
	return []traffic.Match{segments, {Path: regexp.QuoteMeta(e.uri.value) + "[^/].*", PathType: traffic.PathRegex}}
}

// newCandidate returns a match for some requests of an entry, or nil if it could not change their path as the entry does.
func (s *solution) newCandidate(i int, path traffic.Match, conditions []condition) *candidate {
	e := s.entries[i]
	cand := &candidate{Match: withConditions(path, conditions), conditions: conditions, entry: i}
	switch {
	case e.rule.newPath == "" || e.uri.kind == prefixMatch && !e.rule.replacesWholePath && !e.replacesPrefix():
	case !e.replacesPrefix():
		cand.newPath.FullPath = &e.rule.newPath
	case path.PathType == traffic.PathRegex:
		return nil
	case path.PathType == traffic.PathExact:
		cand.newPath.FullPath = new(e.pathAfter(path.Path))
	case len(path.Path) < len(e.uri.value):
		cand.newPath.Prefix = &e.rule.newPath
	default:
		cand.newPath.Prefix = new(e.pathAfter(path.Path))
	}
	if !cand.IsValid(traffic.HTTPRoute) {
		return nil
	}
	return cand
}

// byPrecedence is federator's order. Of equal matches, that of the earlier route and then of the earlier rule wins.
func (s *solution) byPrecedence(a, b *candidate) int {
	owner := func(cand *candidate) traffic.Name { return s.entries[cand.entry].rule.owner.source.name }
	return cmp.Or(a.Compare(&b.Match), owner(a).Compare(owner(b)), cmp.Compare(a.entry, b.entry))
}

// add reports whether the candidate, which may be nil, is new.
func (s *solution) add(cand *candidate) bool {
	if cand == nil || len(s.candidates) >= traffic.MaxRules {
		return false
	}
	i, _ := slices.BinarySearchFunc(s.candidates, cand, s.byPrecedence)
	for ; i < len(s.candidates) && s.byPrecedence(s.candidates[i], cand) == 0; i++ {
		if s.candidates[i].Key() == cand.Key() {
			return false
		}
	}
	s.candidates = slices.Insert(s.candidates, i, cand)
	return true
}

func (s *solution) repairAll(p *proof, differences []difference) (added bool) {
	for _, d := range differences {
		added = s.add(s.repair(p, d)) || added
	}
	return added
}

// repair returns a match that gives a request to the entry that Istio chooses, or nil. It has the conditions of both
// that entry and the match that took the request, so it is at least as specific, and takes only requests of the entry.
func (s *solution) repair(p *proof, d difference) *candidate {
	if d.chosen == nil {
		return nil
	}
	conditions := slices.Clone(s.entries[d.entry].conditions)
	for _, cond := range d.chosen.conditions {
		if !has(conditions, cond.attribute) {
			conditions = append(conditions, cond)
		}
	}
	rival := d.chosen.Match
	path := traffic.Match{Path: d.path, PathType: traffic.PathExact}
	isBarePrefix := rival.PathType == traffic.PathPrefix && d.path == cmp.Or(rival.Path, "/")
	switch {
	case rival.PathType == traffic.PathExact:
	case isBarePrefix && (d.chosen.entry == d.entry || !s.entries[d.chosen.entry].uri.accepts(d.path)):
		// A PathPrefix also matches /api for Istio's /api/, and may rewrite that one path differently.
	case p.isWithin(rival, d.entry):
		path = rival
	case d.own != nil:
		path = d.own.Match
	case !isBarePrefix:
		return nil
	}
	cand := s.newCandidate(d.entry, path, conditions)
	if cand == nil || s.byPrecedence(cand, d.chosen) < 0 || d.chosen.entry == d.entry || rival.PathType == traffic.PathExact {
		return cand
	}
	// A longer expression comes first, and an empty group changes nothing else.
	padded := traffic.Match{Path: pathExpression(path), PathType: traffic.PathRegex}
	for rival.PathType == traffic.PathRegex && len(padded.Path) <= len(rival.Path) {
		padded.Path += "(?:)"
	}
	return s.newCandidate(d.entry, padded, conditions)
}

// pathExpression returns a regular expression for the paths of a match.
func pathExpression(m traffic.Match) string {
	switch {
	case m.PathType == traffic.PathRegex:
		return m.Path
	case m.PathType == traffic.PathExact:
		return regexp.QuoteMeta(m.Path)
	case m.Path == "":
		return "/.*"
	}
	return regexp.QuoteMeta(m.Path) + "(?:/.*)?"
}
