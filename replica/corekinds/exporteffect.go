package corekinds

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// export is a service that a cluster exports, whether or not the rules allow it.
type export struct {
	catalog.SetKey
	region string
}

func (e export) String() string {
	return fmt.Sprintf("%s of cluster %s", e.Service, e.Cluster)
}

// exports returns the exports of all clusters, ordered by service and cluster.
func (s ExportRules) exports() []export {
	var out []export
	s.Catalog.Exports(func(region string, k catalog.SetKey) bool {
		out = append(out, export{k, region})
		return true
	})
	slices.SortFunc(out, func(a, b export) int {
		return cmp.Or(a.Service.Compare(b.Service), strings.Compare(a.Cluster, b.Cluster))
	})
	return out
}

// maxListedExports is how many exports a message names.
const maxListedExports = 20

type exportRules map[string]catalog.ExportRule

// exportEffect lists the exports that a change of the rules refuses (taken), and those that it allows again (given).
type exportEffect struct {
	taken, given  []export
	before, after *catalog.ExportRules
}

// effectOn compares the effect of two sets of rules on the exports.
func effectOn(exports []export, before, after exportRules) exportEffect {
	e := exportEffect{before: catalog.NewExportRules(before), after: catalog.NewExportRules(after)}
	for _, x := range exports {
		was := !e.before.Verdict(x.region, x.Cluster, x.Service).Refused()
		will := e.after.Verdict(x.region, x.Cluster, x.Service)
		switch {
		case was && will.Refused():
			e.taken = append(e.taken, x)
		case !was && !will.Refused():
			e.given = append(e.given, x)
		}
	}
	return e
}

// warnings has a sentence for each export that the change affects.
func (e exportEffect) warnings() (out []string) {
	for _, x := range e.taken {
		out = append(out, fmt.Sprintf("cluster %s may no longer export %s", x.Cluster, x.Service))
	}
	for _, x := range e.given {
		out = append(out, fmt.Sprintf("cluster %s may export %s again", x.Cluster, x.Service))
	}
	return out
}

// exportsNamed formats exports for a message.
func exportsNamed(exports []export) string {
	names := lists.Strings(exports)
	return fmt.Sprintf("%d export(s): %s", len(exports), strings.Join(brief.Most(names, maxListedExports), ", "))
}
