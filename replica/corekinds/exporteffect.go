package corekinds

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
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

func (r exportRules) with(name string, rule catalog.ExportRule) exportRules {
	out := maps.Clone(r)
	out[name] = rule
	return out
}

// exportEffect lists the exports that a change of the rules refuses (taken), allows again (given), or
// covers and keeps allowing (kept).
type exportEffect struct {
	taken, given, kept []export
	before, after      *catalog.ExportRules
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
		case was && len(will.Naming) > 0:
			e.kept = append(e.kept, x)
		case !was && !will.Refused():
			e.given = append(e.given, x)
		}
	}
	return e
}

// safeWriteOrder orders the rules of next so that writing them one by one never refuses an export in kept.
// If there is no such order, it returns the remaining rules in any order, and an export that would be
// refused temporarily.
func safeWriteOrder(kept []export, before, next exportRules) (order []string, interrupted *export) {
	now := before
	left := slices.Sorted(maps.Keys(next))
	// Write rules that allow clusters before rules that only refuse.
	slices.SortStableFunc(left, func(a, b string) int { return min(len(next[b].Clusters), 1) - min(len(next[a].Clusters), 1) })
	for len(left) > 0 {
		var stuck []string
		for _, name := range left {
			then := now.with(name, next[name])
			if x := firstRefused(kept, then); x != nil {
				interrupted = x
				stuck = append(stuck, name)
				continue
			}
			now = then
			order = append(order, name)
		}
		if len(stuck) == len(left) {
			return append(order, stuck...), interrupted
		}
		left = stuck
	}
	return order, nil
}

func firstRefused(exports []export, rules exportRules) *export {
	compiled := catalog.NewExportRules(rules)
	for _, x := range exports {
		if compiled.Verdict(x.region, x.Cluster, x.Service).Refused() {
			return &x
		}
	}
	return nil
}

// refusedExports converts exports for the operator API, with the rules that cover each.
func (s ExportRules) refusedExports(exports []export, rules *catalog.ExportRules) []*pb.RefusedExport {
	var out []*pb.RefusedExport
	for _, x := range exports {
		r := &pb.RefusedExport{
			Service: x.Service.String(), Cluster: x.Cluster, Region: x.region,
			Rules: rules.Verdict(x.region, x.Cluster, x.Service).Naming,
		}
		if set := s.Catalog.Set(x.region, x.SetKey); set != nil {
			r.Endpoints = uint32(len(set.Endpoints))
		}
		out = append(out, r)
	}
	return out
}

// exportsNamed formats exports for a message.
func exportsNamed(exports []export) string {
	names := make([]string, len(exports))
	for i, x := range exports {
		names[i] = x.String()
	}
	return fmt.Sprintf("%d export(s): %s", len(exports), strings.Join(brief.Most(names, maxListedExports), ", "))
}
