package istio

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/automaton"
)

// proof compares Istio's choice with federator's, on requests that stand for all others.
//
// Each part of a request takes the values that [conversion.witnesses] finds for the matches on it. Their product would be
// too large, but every condition requires that something is present. So if entry E gets a request in Istio and candidate
// C does here, both still get it without the headers and parameters that neither names. It suffices to try, for each
// path and each such pair, the values of the attributes that the two name.
type proof struct {
	*solution
	c      *conversion
	paths  []string
	values map[attribute][]string
	// otherMethod is a method that no entry names.
	otherMethod string
	// pathVerdicts has, for the path of a match, whether it accepts each of paths.
	pathVerdicts map[[2]string][]bool
	// complete is false if a limit has ended a search early.
	complete bool
	// chosen and outranked say which candidates won and lost a request in the last comparison.
	chosen, outranked map[*candidate]bool
}

type request struct {
	path   string
	values map[attribute]string
}

// difference is a request that federator treats differently.
type difference struct {
	request
	// entry is Istio's choice. own is its best candidate for the request, and chosen the best of all. Both may be nil.
	entry       int
	own, chosen *candidate
}

func (c *conversion) newProof(s *solution) *proof {
	p := &proof{solution: s, c: c, values: map[attribute][]string{}, pathVerdicts: map[[2]string][]bool{}}
	var paths []string
	expressions := map[attribute][]string{}
	for i, e := range s.entries {
		paths = append(paths, e.uri.expression())
		for _, path := range s.firstPaths(i) {
			paths = append(paths, pathExpression(path))
			if path.PathType == traffic.PathPrefix { // these three can be rewritten differently
				paths = append(paths, regexp.QuoteMeta(path.Path), regexp.QuoteMeta(path.Path)+"/", regexp.QuoteMeta(path.Path)+"/x")
			}
		}
		for _, cond := range e.conditions {
			expressions[cond.attribute] = append(expressions[cond.attribute], cond.expression())
		}
	}
	p.paths, p.complete = c.witnesses(paths, "/", automaton.RawPath)
	for a, all := range expressions {
		alphabet := automaton.Value
		if a.place == inQuery {
			alphabet = automaton.Query
		}
		values, complete := c.witnesses(all, "", alphabet)
		p.values[a] = values
		p.complete = p.complete && complete
	}
	methods := append(traffic.HTTPMethods(), "PROPFIND")
	p.otherMethod = methods[slices.IndexFunc(methods, func(name string) bool { return !slices.Contains(expressions[method], name) })]
	return p
}

// acceptsPath asks federator's matcher whether a match accepts each of the paths.
func (p *proof) acceptsPath(m traffic.Match) []bool {
	id := [2]string{string(m.PathType), m.Path}
	if p.pathVerdicts[id] != nil {
		return p.pathVerdicts[id]
	}
	start := ""
	if re, err := regexp.Compile(pathExpression(m)); err == nil {
		start, _ = re.LiteralPrefix() // the matcher compiles an expression for each call, so spare it the hopeless ones
	}
	onlyPath := withConditions(m, nil)
	for _, path := range p.paths {
		accepts := strings.HasPrefix(path, start) && p.accepts(&onlyPath, &traffic.Request{Path: path})
		p.pathVerdicts[id] = append(p.pathVerdicts[id], accepts)
	}
	return p.pathVerdicts[id]
}

func (p *proof) accepts(m *traffic.Match, r *traffic.Request) bool {
	const compiling = 200
	if !p.c.spend(compiling) {
		return false
	}
	_, unmet := m.Evaluate(r)
	return unmet == ""
}

// isWithin reports whether an entry accepts every path of a match.
func (p *proof) isWithin(m traffic.Match, entry int) bool {
	for i, accepted := range p.acceptsPath(m) {
		if accepted && !p.entries[entry].uri.accepts(p.paths[i]) {
			return false
		}
	}
	return true
}

// entriesFor returns the entries that accept a path, up to the first that accepts all its requests.
func (p *proof) entriesFor(path string) (indexes []int) {
	for i, e := range p.entries {
		if e.uri.accepts(path) {
			indexes = append(indexes, i)
			if len(e.conditions) == 0 {
				break
			}
		}
	}
	p.c.spend(len(p.entries))
	return indexes
}

// firstEntry is the reference for Istio's order.
func (p *proof) firstEntry(r request, indexes []int) int {
	for _, i := range indexes {
		fails := func(cond condition) bool {
			value, present := r.values[cond.attribute]
			return !present || !cond.accepts(value)
		}
		if !slices.ContainsFunc(p.entries[i].conditions, fails) {
			return i
		}
	}
	return len(p.entries) - 1
}

// requests returns those that meet the conditions, and have no other attributes.
func (p *proof) requests(path string, conditions []condition) []request {
	const most = 256
	all := []request{{path, map[attribute]string{}}}
	for _, cond := range conditions {
		var longer []request
		for _, r := range all {
			if value, isSet := r.values[cond.attribute]; isSet {
				if cond.accepts(value) {
					longer = append(longer, r)
				}
				continue
			}
			for _, value := range p.values[cond.attribute] {
				if cond.accepts(value) {
					longer = append(longer, request{path, maps.Clone(r.values)})
					longer[len(longer)-1].values[cond.attribute] = value
				}
			}
		}
		p.complete = p.c.spend(20*len(longer)+len(p.values[cond.attribute])) && p.complete && len(longer) <= most
		all = longer[:min(len(longer), most)]
	}
	return all
}

// reachableEntries says which entries may get a request in Istio.
func (p *proof) reachableEntries() []bool {
	gets := make([]bool, len(p.entries))
	tried := make([]bool, len(p.entries))
	for _, path := range p.paths {
		indexes := p.entriesFor(path)
		for i, e := range p.entries {
			if gets[i] || !p.c.spend(1) || !e.uri.accepts(path) {
				continue
			}
			for _, r := range p.requests(path, e.conditions) {
				tried[i] = true
				gets[i] = gets[i] || p.firstEntry(r, indexes) == i
			}
		}
	}
	for i := range gets {
		gets[i] = gets[i] || !tried[i] || !p.complete // an entry may need a character that the alphabets lack
	}
	return gets
}

// differences returns the requests that the candidates treat differently.
func (p *proof) differences() (all []difference) {
	p.chosen = map[*candidate]bool{}
	p.outranked = map[*candidate]bool{}
	for n, path := range p.paths {
		indexes := p.entriesFor(path)
		candidates := slices.DeleteFunc(slices.Clone(p.candidates), func(cand *candidate) bool { return !p.acceptsPath(cand.Match)[n] })
		seen := map[string]bool{}
		for _, i := range indexes {
			for _, rival := range append(candidates, &candidate{}) {
				if !p.c.spend(10) {
					return nil
				}
				for _, r := range p.requests(path, slices.Concat(p.entries[i].conditions, rival.conditions)) {
					if id := r.String(); !seen[id] {
						seen[id] = true
						all = append(all, p.compare(r, indexes, candidates)...)
					}
				}
			}
		}
	}
	return all
}

// compare returns one difference, or none.
func (p *proof) compare(r request, indexes []int, candidates []*candidate) []difference {
	d := difference{request: r, entry: p.firstEntry(r, indexes)}
	if r.values[method] == "" {
		d.values[method] = p.otherMethod
	}
	ours := r.forMatcher()
	for _, cand := range candidates {
		withoutPath := cand.Match
		withoutPath.Path = ""
		lacks := func(cond condition) bool { _, present := r.values[cond.attribute]; return !present }
		if slices.ContainsFunc(cand.conditions, lacks) || len(cand.conditions) > 0 && !p.accepts(&withoutPath, ours) {
			continue
		}
		d.chosen = cmp.Or(d.chosen, cand)
		p.chosen[d.chosen] = true
		p.outranked[cand] = true
		if d.own == nil && cand.entry == d.entry {
			d.own = cand
		}
	}
	wanted := p.entries[d.entry]
	switch {
	case d.chosen == nil && d.entry == len(p.entries)-1:
	case d.chosen == nil || p.entries[d.chosen.entry].rule != wanted.rule || d.pathHere() != wanted.pathAfter(r.path):
		return []difference{d}
	}
	return nil
}

// pathAfter is the reference for how Istio changes the path of a request that the entry accepts.
func (e entry) pathAfter(path string) string {
	switch {
	case e.rule.newPath == "":
		return path
	case e.uri.kind != prefixMatch || e.rule.replacesWholePath:
		return e.rule.newPath
	}
	return e.rule.newPath + path[min(len(path), len(e.uri.value)):]
}

func (d difference) pathHere() string { return d.chosen.newPath.Apply(&d.chosen.Match, d.path) }

func (r request) attributes() []attribute {
	return slices.SortedFunc(maps.Keys(r.values), func(a, b attribute) int { return cmp.Compare(a.place+a.name, b.place+b.name) })
}

func (r request) forMatcher() *traffic.Request {
	ours := &traffic.Request{Method: r.values[method], Path: r.path, Headers: map[string][]string{}, Client: traffic.Envoy}
	separator := "?"
	for _, a := range r.attributes() {
		switch a.place {
		case inHeader:
			ours.Headers[a.name] = []string{r.values[a]}
		case inQuery:
			ours.Path += separator + a.name + "=" + r.values[a]
			separator = "&"
		}
	}
	return ours
}

// String returns a phrase such as `GET /api?page=1 with the header "x-user: ann"`.
func (r request) String() string {
	text := r.values[method] + " " + r.forMatcher().Path
	joiner := "with"
	for _, a := range r.attributes() {
		if a.place == inHeader {
			text += fmt.Sprintf(" %s the header %q", joiner, a.name+": "+r.values[a])
			joiner = "and"
		}
	}
	return text
}

// warnOfDifferences reports the first request of each entry.
func (c *conversion) warnOfDifferences(s *solution, differences []difference) {
	describe := func(i int, before, after string) string {
		e := s.entries[i]
		if i == len(s.entries)-1 {
			return "gets status 404"
		}
		text := fmt.Sprintf("takes %s of %s", e.rule.node.path(), e.rule.node.source.name)
		if after != before {
			text += " with the path " + after
		}
		return text
	}
	warned := map[int]bool{}
	for _, d := range differences {
		if warned[d.entry] {
			continue
		}
		warned[d.entry] = true
		e := s.entries[d.entry]
		e.rule.asWritten().isUsed = true
		here := "gets status 404"
		if d.chosen != nil {
			here = describe(d.chosen.entry, d.path, d.pathHere())
		}
		advice := "if such requests occur, make the matches exclude each other"
		if e.replacesPrefix() {
			advice = "a rewrite replaces whole segments, so end the prefix and its replacement with a slash, or match the path exactly"
		}
		c.warn(e.node, "the request %s %s in Istio, and %s here; %s",
			d.request, describe(d.entry, d.path, e.pathAfter(d.path)), here, advice)
	}
}
