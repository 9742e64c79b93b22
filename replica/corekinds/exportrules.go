package corekinds

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/replica/policycheck"
)

// ExportRules changes export rules, and says what they allow.
type ExportRules struct{ *objectapi.Store }

// exportRules returns the rules that this release can read.
func (s ExportRules) exportRules() exportRules {
	out := exportRules{}
	for _, o := range s.Living(catalog.KindExportRule) {
		if r, err := catalog.ReadExportRule(o); err == nil {
			out[o.Name] = r
		}
	}
	return out
}

// changeExportRules applies or deletes the rules of a request. It judges them together, because an export may need only one of them.
// A change that refuses existing exports must be forced, and is then audited. A dry run shows that effect instead of failing.
func changeExportRules(ctx context.Context, store *objectapi.Store, changes []*objectapi.Change, r *kindspb.ChangeRequest) error {
	if len(changes) == 0 {
		return nil
	}
	s := ExportRules{store}
	before := s.exportRules()
	after, err := s.rulesAfter(before, changes)
	if err != nil {
		return err
	}
	effect := effectOn(s.exports(), before, after)
	if len(effect.after.Beyond()) > len(effect.before.Beyond()) {
		return apierror.Invalid("with these rules, all export rules together would exceed the limit of %d service and cluster "+
			"patterns; combine patterns with '*', or delete other rules", catalog.MaxExportPatterns)
	}
	last := changes[len(changes)-1]
	last.Warnings = append(last.Warnings, effect.warnings()...)
	switch {
	case len(effect.taken) == 0:
	case r.GetForce():
		if err := s.auditForce(ctx, changes, effect.taken); err != nil {
			return err
		}
	case r.GetDryRun():
		last.Warnings = append(last.Warnings, "this change interrupts existing exports, so it requires --force")
	default:
		return objectapi.LabeledTogether(apierror.Unmet("TAKES_AWAY", "nothing was changed, because the new rules would refuse %s; "+
			"correct the rules, see the full effect with --dry-run, or pass --force", exportsNamed(effect.taken)), changes)
	}
	for _, c := range changes {
		if rule, stays := after[c.Name]; stays {
			err = objectapi.WriteIfChanged(ctx, store, c.Key(), rule)
		} else {
			_, err = s.Write(ctx, c.Key(), nil)
		}
		if err != nil {
			return c.Labeled(err)
		}
	}
	return nil
}

// rulesAfter returns the rules with the changes, and warns of the unknown names in each. A change without a spec is a deletion.
func (s ExportRules) rulesAfter(before exportRules, changes []*objectapi.Change) (exportRules, error) {
	after := maps.Clone(before)
	for _, c := range changes {
		if c.Spec == nil {
			delete(after, c.Name)
			continue
		}
		var rule catalog.ExportRule
		if err := json.Unmarshal(c.Spec, &rule); err != nil {
			return nil, c.Labeled(err)
		}
		if rule.Clusters == nil {
			rule.Clusters = []string{}
		}
		after[c.Name] = rule
		c.Warnings = s.exportRuleWarnings(rule)
	}
	return after, nil
}

func (s ExportRules) auditForce(ctx context.Context, changes []*objectapi.Change, taken []export) error {
	var names []string
	for _, c := range changes {
		names = append(names, c.Name)
	}
	target := string(catalog.KindExportRule) + "/" + strings.Join(brief.Most(names, maxSuggested), ",")
	_, err := s.Note(ctx, "force-export-rules", target, "takes away "+exportsNamed(taken))
	return err
}

// CheckExport reports whether the current rules allow a cluster to export a service.
func (s ExportRules) CheckExport(_ context.Context, r *pb.CheckExportRequest) (*pb.CheckExportResponse, error) {
	name, err := catalog.ParseServiceName(r.GetService())
	if err == nil {
		err = catalog.ValidateCluster(r.GetCluster())
	}
	if err != nil {
		return nil, apierror.Invalid("%v", err)
	}
	out := &pb.CheckExportResponse{Service: name.String(), Cluster: r.GetCluster(), Region: s.regionOf(r.GetCluster())}
	v := s.Catalog.ExportRules().Verdict(out.GetRegion(), r.GetCluster(), name)
	out.Allowed = !v.Refused()
	out.Naming = v.Naming
	out.Allowing = v.Allowing
	out.Exported = s.Catalog.Set(out.GetRegion(), catalog.SetKey{Cluster: r.GetCluster(), Service: name}) != nil
	return out, nil
}

// regionOf returns the region of a cluster, or "" if the cluster is unknown.
func (s ExportRules) regionOf(cluster string) string {
	if region := s.Catalog.Conditions().ClusterRegion[cluster]; region != "" {
		return region
	}
	for _, r := range s.Known.Registry() { // a cluster is claimed before it is described
		if !r.Removed && slices.Contains(r.Clusters, cluster) {
			return r.Name
		}
	}
	return ""
}

// exportRuleWarnings warns about unknown clusters and regions in a rule.
func (s ExportRules) exportRuleWarnings(r catalog.ExportRule) []string {
	if strays := policycheck.UnknownClusters(r, s.Known.Regions(), s.regionOf); len(strays) > 0 {
		return []string{fmt.Sprintf("not part of the federation: %s; the rule applies to them once they join", strings.Join(strays, ", "))}
	}
	return nil
}
