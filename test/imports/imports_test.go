// Package imports checks which package may import which, so that data flows one way.
package imports

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/federator/federator/"

// Groups of packages. As in the go command, "a/..." stands for a and every package below it.
const (
	tests     = " docs/... test/... "
	utilities = ` internal/brief internal/lazyregexp internal/problem internal/wait internal/host/... internal/yamlfile
		internal/lists internal/pemfile internal/persistent internal/textfile identity `
	// values are the types and pure functions with which resolution works.
	values = " catalog/... locality source/hostnames signals "
	// serving answers clients from the catalog.
	serving = " dns kube/imports locality/follow xds/... replica/xdsserver bootstrap "
	// writing decides what the catalog holds.
	writing = ` federation/state federation/gossip/... federation/consensus federation/publisher source source/file source/probe
		kube/exports peering/replication `
)

// rule forbids the packages of from to import those of to. Tests are not bound by it.
type rule struct {
	from, exceptFrom string
	to, exceptTo     string
	reason           string
}

// rules add to the layers of ARCHITECTURE.md, which TestLayersImportOnlyDownward enforces.
var rules = []rule{
	{
		from: "...", exceptFrom: tests, to: tests,
		reason: "the product does not contain its tests",
	},
	{
		from: "replica/...", exceptFrom: "replica replica/inpod", to: "replica replica/inpod replica/operator",
		reason: "package replica connects the parts of a replica, and they do not know it",
	},
	{
		from: utilities, to: "...", exceptTo: utilities,
		reason: "utilities know nothing of services",
	},
	{
		from: values, to: "...", exceptTo: utilities + values,
		reason: "the catalog, resolution and the values that they work with do no I/O",
	},
	{
		from: serving, to: writing,
		reason: "what serves clients reads only the catalog",
	},
	{
		from: writing, to: serving,
		reason: "sources and replication do not know how services are served",
	},
	{
		from: "replica/...", exceptFrom: "replica replica/ui/...", to: "replica/ui/...",
		reason: "the web page shows the other features, and they do not know it",
	},
}

func (r rule) forbids(from, to string) bool {
	return in(r.from, from) && !in(r.exceptFrom, from) && in(r.to, to) && !in(r.exceptTo, to)
}

// in reports whether a package matches one of the patterns of a group.
func in(group, pkg string) bool {
	return slices.ContainsFunc(strings.Fields(group), func(pattern string) bool {
		prefix, below := strings.CutSuffix(pattern, "...")
		return pkg == pattern || below && strings.HasPrefix(pkg+"/", prefix)
	})
}

func TestPackagesImportOnlyWhatTheRulesAllow(t *testing.T) {
	for from, imports := range imported(t) {
		for _, to := range imports {
			for _, r := range rules {
				if r.forbids(from, to) {
					t.Errorf("%s imports %s, but %s; let the caller pass in what it needs, or move the code", from, to, r.reason)
				}
			}
		}
	}
}

// A rule that names a package by an old path would allow everything.
func TestEveryPatternOfARuleMatchesAPackage(t *testing.T) {
	packages := slices.Collect(maps.Keys(imported(t)))
	for _, r := range rules {
		for pattern := range strings.FieldsSeq(strings.Join([]string{r.from, r.exceptFrom, r.to, r.exceptTo}, " ")) {
			if !slices.ContainsFunc(packages, func(pkg string) bool { return in(pattern, pkg) }) {
				t.Errorf("no package matches %s", pattern)
			}
		}
	}
}

func TestTheRulesForbidImportsAgainstTheFlowOfData(t *testing.T) {
	for from, to := range map[string]string{
		"replica/diagnose":      "replica/operator",
		"replica/explain":       "replica/ui/live",
		"internal/wait":         "internal/api/pb",
		"catalog/policy/access": "internal/api/pb",
		"dns":                   "federation/state",
		"kube/exports":          "dns",
		"cmd/federator":         "test/support/await",
	} {
		if !slices.ContainsFunc(rules, func(r rule) bool { return r.forbids(from, to) }) {
			t.Errorf("%s may import %s", from, to)
		}
	}
}

// imported returns what each package of the module imports of the others, its tests left out.
func imported(t *testing.T) map[string][]string {
	all := map[string][]string{}
	for _, p := range ownPackages(t) {
		pkg := strings.TrimPrefix(p.ImportPath, module)
		all[pkg] = []string{}
		for _, path := range p.Imports {
			if own, ok := strings.CutPrefix(path, module); ok {
				all[pkg] = append(all[pkg], own)
			}
		}
	}
	return all
}
