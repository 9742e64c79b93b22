package corekinds

import (
	"bytes"
	"context"
	"errors"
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
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/policycheck"
)

// maxRulesAtOnce bounds the rules of one request.
const maxRulesAtOnce = 200

// ExportRules answers the calls for export rules.
type ExportRules struct{ *objectapi.Store }

// List lists the export rules by name.
func (s ExportRules) List(ctx context.Context, r *pb.ListExportRulesRequest) (*pb.ListExportRulesResponse, error) {
	objects, err := s.AllAs(ctx, r.GetConsistent())
	if err != nil {
		return nil, err
	}
	refuses := s.refusesByRule()
	part, next, err := objectapi.Page(r.GetPage(), objectapi.Living(objects, catalog.KindExportRule), objectapi.NameOf,
		func(o *catalog.Object) *pb.ExportRuleInfo { return exportRuleInfo(o, refuses) })
	return &pb.ListExportRulesResponse{Rules: part, NextPage: next}, err
}

// Describe returns one export rule.
func (s ExportRules) Describe(ctx context.Context, r *pb.GetExportRuleRequest) (*pb.ExportRuleInfo, error) {
	objects, err := s.AllAs(ctx, r.GetConsistent())
	if err != nil {
		return nil, err
	}
	o, err := objectapi.Find(objects, catalog.KindExportRule, r.GetName())
	if err != nil {
		return nil, err
	}
	return exportRuleInfo(o, s.refusesByRule()), nil
}

func exportRuleInfo(o *catalog.Object, refuses map[string]uint32) *pb.ExportRuleInfo {
	return &pb.ExportRuleInfo{Name: o.Name, Spec: o.Spec, Meta: objectapi.MetaOf(o), Refuses: refuses[o.Name]}
}

// refusesByRule counts the refused exports that each rule names.
func (s ExportRules) refusesByRule() map[string]uint32 {
	out := map[string]uint32{}
	for _, refusal := range s.Catalog.Refusals() {
		for _, rule := range refusal.Rules {
			out[rule]++
		}
	}
	return out
}

// exportRules returns the rules that this release can read.
func (s ExportRules) exportRules() exportRules {
	out := exportRules{}
	for _, o := range objectapi.Living(s.All(), catalog.KindExportRule) {
		if r, err := catalog.ReadExportRule(o); err == nil {
			out[o.Name] = r
		}
	}
	return out
}

// Apply writes export rules, unless they would refuse an existing export. The replica
// catches up with its region before it checks that.
func (s ExportRules) Apply(ctx context.Context, r *pb.ApplyExportRulesRequest) (*pb.ApplyExportRulesResponse, error) {
	next, err := parseExportRules(r.GetRules())
	if err != nil {
		return nil, err
	}
	if err := s.CatchUp(ctx, r.GetDryRun()); err != nil {
		return nil, err
	}
	before := s.exportRules()
	after := maps.Clone(before)
	maps.Copy(after, next)
	effect := effectOn(s.exports(), before, after)
	if beyond := effect.after.Beyond(); len(beyond) > len(effect.before.Beyond()) {
		return nil, apierror.Invalid("with these rules, all export rules together would exceed the limit of %d service and cluster "+
			"patterns; combine patterns with '*', or delete other rules", catalog.MaxExportPatterns)
	}
	out := &pb.ApplyExportRulesResponse{TakesAway: s.refusedExports(effect.taken, effect.after),
		GivesBack: s.refusedExports(effect.given, effect.before)}
	changed := exportRules{}
	for _, given := range r.GetRules() {
		change := &pb.ExportRuleChange{Name: given.GetName(), Action: s.actionOf(given.GetName(), next[given.GetName()]),
			Warnings: s.exportRuleWarnings(next[given.GetName()])}
		out.Rules = append(out.Rules, change)
		if change.GetAction() != "unchanged" {
			changed[given.GetName()] = next[given.GetName()]
		}
	}
	order, interrupted := safeWriteOrder(effect.kept, before, changed)
	if s.WritesAtOnce() {
		interrupted = nil
	}
	if r.GetDryRun() {
		if interrupted != nil {
			out.Rules[0].Warnings = append(out.Rules[0].Warnings, noSafeOrder(*interrupted, order))
		}
		return out, nil
	}
	return out, s.writeExportRules(ctx, next, order, effect.taken, interrupted, r.GetForce())
}

// noSafeOrder says why rules cannot be written one after the other.
func noSafeOrder(interrupted export, rules []string) string {
	return fmt.Sprintf("rules are written one at a time, and every order of %s would temporarily refuse %s; "+
		"make one rule for that service allow all of its clusters",
		strings.Join(brief.Most(slices.Sorted(slices.Values(rules)), maxSuggested), ", "), interrupted)
}

// writeExportRules writes the changed rules in the given order, and makes sure that this region holds
// the unchanged ones.
func (s ExportRules) writeExportRules(
	ctx context.Context, next exportRules, order []string, taken []export, interrupted *export, force bool,
) error {
	if err := s.mayTakeAway(ctx, order, taken, interrupted, force); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(next)) {
		if slices.Contains(order, name) {
			continue
		}
		key := catalog.ObjectKey{Kind: catalog.KindExportRule, Name: name}
		if err := s.Adopt(ctx, key); err != nil {
			return err
		}
	}
	for i, name := range order {
		if _, err := s.Write(ctx, catalog.ObjectKey{Kind: catalog.KindExportRule, Name: name}, next[name]); err != nil {
			if i > 0 {
				return fmt.Errorf("%w; these rules were already written: %s", err, strings.Join(order[:i], ", "))
			}
			return err
		}
	}
	return nil
}

// mayTakeAway rejects a change that refuses existing exports, even temporarily, unless it is forced. A
// forced change is audited before it is made.
func (s ExportRules) mayTakeAway(ctx context.Context, rules []string, taken []export, interrupted *export, force bool) error {
	switch {
	case len(taken) == 0 && interrupted == nil:
		return nil
	case !force && len(taken) > 0:
		return apierror.Unmet("TAKES_AWAY", "nothing was changed, because the new rules would refuse %s; "+
			"correct the rules, see the full effect with --dry-run, or pass --force", exportsNamed(taken))
	case !force:
		return apierror.Unmet("NO_SAFE_ORDER", "nothing was changed: %s, or pass --force", noSafeOrder(*interrupted, rules))
	}
	detail := "takes away " + exportsNamed(taken)
	if len(taken) == 0 {
		detail = fmt.Sprintf("takes away %s for a moment", *interrupted)
	}
	_, err := s.Note(ctx, "force-export-rules", string(catalog.KindExportRule)+"/"+strings.Join(brief.Most(rules, maxSuggested), ","), detail)
	return err
}

// Remove deletes an export rule, unless an existing export would then be refused.
func (s ExportRules) Remove(ctx context.Context, r *pb.DeleteExportRuleRequest) (*pb.DeleteExportRuleResponse, error) {
	if err := s.CatchUp(ctx, r.GetDryRun()); err != nil {
		return nil, err
	}
	if _, err := s.Get(catalog.KindExportRule, r.GetName()); err != nil {
		return nil, err
	}
	return s.deleteExportRules(ctx, []string{r.GetName()}, r.GetForce(), r.GetDryRun())
}

func (s ExportRules) deleteExportRules(ctx context.Context, names []string, force, dryRun bool) (*pb.DeleteExportRuleResponse, error) {
	before := s.exportRules()
	after := maps.Clone(before)
	for _, name := range names {
		delete(after, name)
	}
	effect := effectOn(s.exports(), before, after)
	out := &pb.DeleteExportRuleResponse{TakesAway: s.refusedExports(effect.taken, effect.after),
		GivesBack: s.refusedExports(effect.given, effect.before)}
	if dryRun {
		return out, nil
	}
	if err := s.mayTakeAway(ctx, names, effect.taken, nil, force); err != nil {
		return nil, err
	}
	for _, name := range names {
		if _, err := s.Write(ctx, catalog.ObjectKey{Kind: catalog.KindExportRule, Name: name}, nil); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Check reports whether the current rules allow a cluster to export a service.
func (s ExportRules) Check(_ context.Context, r *pb.CheckExportRequest) (*pb.CheckExportResponse, error) {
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

// parseExportRules parses and validates rules. Unknown fields are errors.
func parseExportRules(given []*pb.ExportRuleInfo) (exportRules, error) {
	if n := len(given); n == 0 || n > maxRulesAtOnce {
		return nil, apierror.Invalid("expected 1 to %d export rules at once, found %d", maxRulesAtOnce, n)
	}
	out := exportRules{}
	for _, one := range given {
		var r catalog.ExportRule
		if err := objectapi.StrictJSON("export rule "+one.GetName(), one.GetSpec(), &r); err != nil {
			return nil, err
		}
		if errs := catalog.ValidateExportRule(one.GetName(), r); len(errs) > 0 {
			return nil, apierror.Invalid("export rule %s: %v", one.GetName(), errors.Join(errs...))
		}
		if _, twice := out[one.GetName()]; twice {
			return nil, apierror.Invalid("export rule %s is given twice", one.GetName())
		}
		if r.Clusters == nil {
			r.Clusters = []string{}
		}
		out[one.GetName()] = r
	}
	return out, nil
}

// actionOf returns whether writing a rule creates it, changes it or leaves it unchanged.
func (s ExportRules) actionOf(name string, next catalog.ExportRule) string {
	old, err := s.Get(catalog.KindExportRule, name)
	if err != nil {
		return "created"
	}
	was, err := catalog.ReadExportRule(old)
	if err != nil {
		return "changed"
	}
	if was.Clusters == nil {
		was.Clusters = []string{}
	}
	if !bytes.Equal(objectapi.EncodeSpec(was), objectapi.EncodeSpec(next)) {
		return "changed"
	}
	return "unchanged"
}

// exportRuleWarnings warns about unknown clusters and regions in a rule.
func (s ExportRules) exportRuleWarnings(r catalog.ExportRule) []string {
	if strays := policycheck.UnknownClusters(r, s.Known.Regions(), s.regionOf); len(strays) > 0 {
		return []string{fmt.Sprintf("not part of the federation: %s; the rule applies to them once they join", strings.Join(strays, ", "))}
	}
	return nil
}

// applyExportRuleObjects applies all rules in one call, because they are judged together.
func applyExportRuleObjects(ctx context.Context, s *objectapi.Store, changes []*objectapi.Change, r *kindspb.ChangeRequest) error {
	request := &pb.ApplyExportRulesRequest{Force: r.GetForce()}
	for _, c := range changes {
		request.Rules = append(request.Rules, &pb.ExportRuleInfo{Name: c.Name, Spec: c.Spec})
	}
	response, err := ExportRules{s}.Apply(ctx, request)
	if request.Force = r.GetDryRun() && needsForce(err); request.Force {
		response, err = ExportRules{s}.Apply(ctx, request)
	}
	if err != nil {
		return objectapi.LabeledTogether(err, changes)
	}
	for i, rule := range response.GetRules() {
		changes[i].Warnings = rule.GetWarnings()
	}
	last := changes[len(changes)-1]
	last.Warnings = append(last.Warnings, exportWarnings(response.GetTakesAway(), response.GetGivesBack(), request.Force)...)
	return nil
}

// deleteExportRuleObjects judges the rules together, because an export may need only one of them.
func deleteExportRuleObjects(ctx context.Context, s *objectapi.Store, changes []*objectapi.Change, r *kindspb.ChangeRequest) error {
	if len(changes) == 0 {
		return nil
	}
	var names []string
	for _, c := range changes {
		names = append(names, c.Name)
	}
	response, err := ExportRules{s}.deleteExportRules(ctx, names, r.GetForce(), r.GetDryRun())
	if err != nil {
		return objectapi.LabeledTogether(err, changes)
	}
	taken := response.GetTakesAway()
	changes[len(changes)-1].Warnings = exportWarnings(taken, response.GetGivesBack(), len(taken) > 0 && !r.GetForce())
	return nil
}

// needsForce reports whether export rules were refused for their effect. A dry run shows that
// effect instead of failing, as "federator export-rule apply --dry-run" does.
func needsForce(err error) bool {
	return rpc.Reason(err) == "TAKES_AWAY" || rpc.Reason(err) == "NO_SAFE_ORDER"
}

func exportWarnings(taken, given []*pb.RefusedExport, needsForce bool) (out []string) {
	for _, x := range taken {
		out = append(out, fmt.Sprintf("cluster %s may no longer export %s", x.GetCluster(), x.GetService()))
	}
	for _, x := range given {
		out = append(out, fmt.Sprintf("cluster %s may export %s again", x.GetCluster(), x.GetService()))
	}
	if needsForce {
		out = append(out, "this change interrupts existing exports, so it requires --force")
	}
	return out
}
