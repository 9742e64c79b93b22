package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// noClusters makes a [rule] refuse every export of its services.
const noClusters = ""

// rule returns an export rule that lets only the clusters export the matching services. The clusters are separated by spaces,
// and "" allows none.
func rule(name, services, clusters string) *kindspb.Object {
	quoted := []string{}
	for _, c := range strings.Fields(clusters) {
		quoted = append(quoted, fmt.Sprintf("%q", c))
	}
	return &kindspb.Object{Kind: kinds.KindExportRule, Name: name, Spec: fmt.Appendf(nil, `{"services":[%q],"clusters":[%s]}`, services, strings.Join(quoted, ","))}
}

// newTwoExporterFixture returns a fixture in which west-1 and eu-1 both export shop/checkout.
func newTwoExporterFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.commit(&state.PutSets{
		Cluster: "west-1",
		Source:  "api",
		Upserts: []catalog.EndpointSet{endpointSet("west-1", "api", "checkout", "10.1.0.1")},
	})
	return f
}

func (f *fixture) applyRules(rules ...*kindspb.Object) (*kindspb.ChangeResponse, error) {
	f.t.Helper()
	return f.objects().Apply(f.localContext(), &kindspb.ChangeRequest{Objects: rules})
}

// forceRules applies rules even if they refuse an existing export.
func (f *fixture) forceRules(rules ...*kindspb.Object) (*kindspb.ChangeResponse, error) {
	f.t.Helper()
	return f.objects().Apply(f.localContext(), &kindspb.ChangeRequest{Objects: rules, Force: true})
}

// exporters are the clusters that export shop/checkout, refused ones left out.
func (f *fixture) exporters() string {
	var out []string
	if s := f.server.Catalog.Service(catalog.ServiceName{Namespace: "shop", Name: "checkout"}); s != nil {
		for _, b := range s.Backends {
			out = append(out, b.Set.Cluster)
		}
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

func (f *fixture) wantExporters(want string) {
	f.t.Helper()
	if got := f.exporters(); got != want {
		f.t.Errorf("expected %q to export, found %q", want, got)
	}
}

// auditedAs returns "SUBJECT: DETAIL" for each audit entry of an action, newest first.
func auditedAs(t *testing.T, f *fixture, action string) (details []string) {
	t.Helper()
	list, err := f.server.ListAudit(f.localContext(), &pb.ListAuditRequest{})
	must.OK(f.t, err)
	for _, e := range list.GetEntries() {
		if e.GetAction() == action {
			details = append(details, e.GetSubject()+": "+e.GetDetail())
		}
	}
	return details
}

// west-1 and eu-1 both export shop/checkout. The rule allows only region us-west, so it would refuse the export of eu-1.
func TestApplyExportRulesRequiresForceToRefuseExports(t *testing.T) {
	f := newTwoExporterFixture(t)
	shop := rule("shop", "shop/*", "region:us-west")

	// A dry run names the export that would be refused.
	dry, err := f.objects().Apply(f.localContext(), &kindspb.ChangeRequest{Objects: []*kindspb.Object{shop}, DryRun: true})
	must.OK(f.t, err)
	want := []string{"cluster eu-1 may no longer export shop/checkout", "this change interrupts existing exports, so it requires --force"}
	if change := dry.GetChanges()[0]; change.GetAction() != "created" || !slices.Equal(change.GetWarnings(), want) {
		t.Errorf("expected a creation with the warnings %q, found %v", want, change)
	}
	f.wantExporters("eu-1 west-1")

	// Without force, nothing is written.
	_, err = f.applyRules(shop)
	expectRefusal(t, err, codes.FailedPrecondition, "TAKES_AWAY")
	if !strings.Contains(err.Error(), "1 export(s): shop/checkout of cluster eu-1") || !strings.Contains(err.Error(), "--force") {
		t.Errorf("expected what it takes away and what to do, found %v", err)
	}
	f.wantExporters("eu-1 west-1")
	if found := auditedAs(t, f, "force-export-rules"); len(found) > 0 {
		t.Errorf("expected nothing in the audit trail, found %v", found)
	}

	// With force, eu-1 loses its export, and the audit trail says so.
	_, err = f.forceRules(shop)
	must.OK(f.t, err)
	f.wantExporters("west-1")
	if found := auditedAs(t, f, "force-export-rules"); len(found) != 1 ||
		found[0] != "exportrule/shop: takes away 1 export(s): shop/checkout of cluster eu-1" {
		t.Errorf("expected the force in the audit trail, found %v", found)
	}
	if found := auditedAs(t, f, "put-object"); len(found) != 1 || !strings.HasPrefix(found[0], "exportrule/shop: {") {
		t.Errorf("expected the rule in the audit trail, found %v", found)
	}

	// Applying the same rule again needs no force.
	again, err := f.applyRules(shop)
	must.OK(f.t, err)
	if change := again.GetChanges()[0]; change.GetAction() != "unchanged" || len(change.GetWarnings()) > 0 {
		t.Errorf("expected nothing to change, found %v", again)
	}
	stored, err := f.getObject(kinds.KindExportRule, "shop")
	must.OK(f.t, err)
	if stored.GetRevision().GetGeneration() != 1 || string(stored.GetSpec()) != `{"services":["shop/*"],"clusters":["region:us-west"]}` {
		t.Errorf("expected the stored rule in generation 1, found %v", stored)
	}

	// Deleting the rule restores the export.
	gone, err := f.objects().Delete(f.localContext(), requests.Object(kinds.KindExportRule, "shop", ""))
	must.OK(f.t, err)
	if !slices.Equal(gone.GetChanges()[0].GetWarnings(), []string{"cluster eu-1 may export shop/checkout again"}) {
		t.Errorf("expected the deletion to restore one export and to refuse none, found %v", gone)
	}
	f.wantExporters("eu-1 west-1")
	_, err = f.getObject(kinds.KindExportRule, "shop")
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
}

// west-1 and eu-1 both export shop/checkout. Each of the three rules alone would refuse an export, but they are one change.
func TestExportRulesAreJudgedAndWrittenTogether(t *testing.T) {
	f := newTwoExporterFixture(t)
	before := f.node.Own().Version.Seq
	_, err := f.applyRules(rule("a-deny", "*/*", noClusters), rule("west", "shop/*", "west-1"), rule("europe", "shop/*", "eu-1"))
	must.OK(f.t, err)
	if changes := f.node.Own().Version.Seq - before; changes != 1 {
		t.Errorf("expected one change, found %d", changes)
	}
	f.wantExporters("eu-1 west-1")

	deletion := &kindspb.ChangeRequest{Objects: []*kindspb.Object{rule("west", "", ""), rule("europe", "", "")}}
	_, err = f.objects().Delete(f.localContext(), deletion) // a-deny would refuse both
	expectRefusal(t, err, codes.FailedPrecondition, "TAKES_AWAY")
	deletion.Force = true
	_, err = f.objects().Delete(f.localContext(), deletion)
	must.OK(f.t, err)
	f.wantExporters("")
	if found := auditedAs(t, f, "force-export-rules"); len(found) != 1 || !strings.Contains(found[0], "2 export(s)") {
		t.Errorf("expected the force in the audit trail, found %v", found)
	}
}

// Invalid rules are refused even with force. The arguments of rule are its name, the pattern of its services, and the allowed clusters.
func TestApplyExportRulesValidation(t *testing.T) {
	f := newFixture(t)
	for _, tt := range []struct {
		rules []*kindspb.Object
		want  string
	}{
		{[]*kindspb.Object{rule("a", "*/*", noClusters), rule("a", "*/*", noClusters)}, "given twice"},
		// The pattern lacks a namespace.
		{[]*kindspb.Object{rule("A", "payments", "x..y")}, `services[0]: pattern "payments"`},
		{[]*kindspb.Object{{Kind: kinds.KindExportRule, Name: "a", Spec: []byte(`{"services":["a/b"],"except":[]}`)}}, "except"}, // an unknown field
		{[]*kindspb.Object{{Kind: kinds.KindExportRule, Name: "a"}}, "cannot decode the spec"},
	} {
		_, err := f.forceRules(tt.rules...)
		expectRefusal(t, err, codes.InvalidArgument, "INVALID")
		if !strings.Contains(err.Error(), tt.want) {
			t.Errorf("expected %q, found %v", tt.want, err)
		}
	}
	// Unknown names only cause a warning. west-1 is a member, and a pattern such as mars-* need not match any cluster.
	r, err := f.forceRules(rule("a", "bank/*", "west-1 mars-1 region:venus mars-*"))
	must.OK(f.t, err)
	if got := r.GetChanges()[0].GetWarnings(); len(got) != 1 ||
		got[0] != "not part of the federation: cluster mars-1, region venus; the rule applies to them once they join" {
		t.Errorf("expected a warning about the unknown cluster and region, found %v", got)
	}
}

// Each rule is within its own limit, but together they have more than MaxExportPatterns.
func TestApplyExportRulesLimitsPatterns(t *testing.T) {
	f := newFixture(t)
	var rules []*kindspb.Object
	clusters := make([]string, catalog.MaxRulePatterns)
	for i := range clusters {
		clusters[i] = fmt.Sprintf("c%d", i)
	}
	for i := range catalog.MaxExportPatterns/catalog.MaxRulePatterns + 1 {
		rules = append(rules, rule(fmt.Sprintf("r%d", i), fmt.Sprintf("ns%d/*", i), strings.Join(clusters, " ")))
	}
	_, err := f.forceRules(rules...)
	expectRefusal(t, err, codes.InvalidArgument, "INVALID")
}

// CheckExport tells whether a cluster may export a service, and which rules decide that. One rule that allows the cluster is enough.
// In the fixture, west-1 and eu-1 both export shop/checkout.
func TestCheckExport(t *testing.T) {
	f := newTwoExporterFixture(t)
	denyAll := rule("a-deny", "*/*", noClusters) // matches every service, and allows no cluster
	allowShop := rule("shop", "shop/*", "region:us-west mars-1")
	_, err := f.forceRules(denyAll, allowShop) // the rules refuse the existing export of eu-1
	must.OK(f.t, err)
	type verdict struct {
		Region   string
		Allowed  bool
		Exported bool     // the cluster publishes the service, whether or not it may
		Naming   []string // the rules that match the service
		Allowing []string // those of them that allow the cluster
	}
	for _, tt := range []struct {
		service, cluster string
		want             verdict
	}{
		{
			service: "shop/checkout",
			cluster: "west-1",
			want: verdict{
				Region:   "us-west",
				Allowed:  true,
				Exported: true,
				Naming:   []string{"a-deny", "shop"},
				Allowing: []string{"shop"},
			},
		},
		{
			service: "shop/cart",
			cluster: "west-1",
			want:    verdict{Region: "us-west", Allowed: true, Naming: []string{"a-deny", "shop"}, Allowing: []string{"shop"}},
		},
		{
			service: "shop/checkout",
			cluster: "eu-1",
			want:    verdict{Region: "eu-central", Exported: true, Naming: []string{"a-deny", "shop"}},
		},
		{
			service: "bank/ledger",
			cluster: "west-1",
			want:    verdict{Region: "us-west", Naming: []string{"a-deny"}},
		},
		{
			service: "shop/checkout",
			cluster: "mars-1", // allowed by name, but unknown, so it has no region
			want:    verdict{Allowed: true, Naming: []string{"a-deny", "shop"}, Allowing: []string{"shop"}},
		},
	} {
		r, err := f.server.CheckExport(f.localContext(), &pb.CheckExportRequest{Service: tt.service, Cluster: tt.cluster})
		must.OK(f.t, err)
		got := verdict{r.GetRegion(), r.GetAllowed(), r.GetExported(), r.GetNaming(), r.GetAllowing()}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s of %s (-want +got):\n%s", tt.service, tt.cluster, diff)
		}
	}
	// A service must be written as NAMESPACE/NAME.
	_, err = f.server.CheckExport(f.localContext(), &pb.CheckExportRequest{Service: "shop", Cluster: "west-1"})
	expectRefusal(t, err, codes.InvalidArgument, "INVALID")
}

// A rule refuses eu-1's export of shop/checkout. Resolve, status and check must each show that.
func TestRefusedExportsAreReported(t *testing.T) {
	f := newTwoExporterFixture(t)
	_, err := f.forceRules(rule("shop", "shop/*", "west-1"))
	must.OK(f.t, err)
	r, err := f.server.Resolve(f.localContext(), &pb.ResolveRequest{Service: "shop/checkout"})
	must.OK(f.t, err)
	why := "cluster eu-1 of eu-central exports it, refused by export rule shop"
	isOmitted := slices.ContainsFunc(r.GetOmissions(), func(o *pb.Omission) bool {
		return o.GetSubject() == "cluster eu-1" && o.GetReason() == why
	})
	if !slices.Contains(r.GetExplanation(), why) || !isOmitted {
		t.Errorf("expected resolve to report the refused export of eu-1, found %v and %v", r.GetExplanation(), r.GetOmissions())
	}
	status, err := f.server.Status(f.localContext(), nil)
	must.OK(f.t, err)
	for _, c := range status.GetClusters() {
		var want uint32
		if c.GetName() == "eu-1" {
			want = 1
		}
		if c.GetRefused() != want {
			t.Errorf("status of %s: expected %d refused, found %d", c.GetName(), want, c.GetRefused())
		}
	}
	problems := f.problems()
	if got := problems["export-refused"]; got == nil || got.GetSubject() != "service shop/checkout in cluster eu-1 of eu-central" ||
		got.GetSeverity() != "warning" || !strings.Contains(got.GetFound(), "export rule shop") {
		t.Errorf("expected check to report the refused export of eu-1, found %v", got)
	}

	// If no cluster is allowed, resolve fails with the reason, and applying a new service warns.
	_, err = f.forceRules(rule("shop", "shop/*", noClusters))
	must.OK(f.t, err)
	_, err = f.server.Resolve(f.localContext(), &pb.ResolveRequest{Service: "shop/checkout"})
	expectRefusal(t, err, codes.NotFound, "REFUSED")
	if !strings.Contains(err.Error(), "cluster west-1 exports it, refused by export rule shop") {
		t.Errorf("expected the rule to be named, found %v", err)
	}
	applied, err := f.applyOne(requests.Services("services: [{name: shop/cart, ports: [{port: 80}], endpoints: [{address: 10.1.0.9}]}]"))
	must.OK(f.t, err)
	if got := applied.GetWarnings(); len(got) != 1 ||
		got[0] != "service shop/cart of cluster west-1 is refused by export rule shop, so no clients are sent to it" {
		t.Errorf("expected a warning, found %v", got)
	}
}

// problems runs check, and returns one problem for each reported code.
func (f *fixture) problems() map[string]*pb.Problem {
	f.t.Helper()
	r, err := f.server.Check(f.localContext(), nil)
	must.OK(f.t, err)
	out := map[string]*pb.Problem{}
	for _, p := range r.GetProblems() {
		out[p.GetCode()] = p
	}
	return out
}

// The rules are written without validation: one in a syntax that this release cannot read, one with an unknown cluster, and then
// more than the limit allows.
func TestCheckReportsIneffectiveExportRules(t *testing.T) {
	f := newFixture(t)
	f.commit(&state.PutObject{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindExportRule, Name: "newer"},
		Spec:      []byte(`{"services":["a/b"],"clusters":["label:x"]}`),
	})
	f.commit(&state.PutObject{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindExportRule, Name: "mars"},
		Spec:      []byte(`{"services":["a/b"],"clusters":["mars-1","west-1"]}`),
	})
	problems := f.problems()
	if got := problems["export-rule-unreadable"]; got == nil || got.GetSubject() != "export rule newer" || got.GetSeverity() != "error" {
		t.Errorf("expected an error about the unreadable rule newer, found %v", got)
	}
	if got := problems["export-rule-unknown"]; got == nil || got.GetFound() != "unknown: cluster mars-1" {
		t.Errorf("expected a problem about the unknown cluster mars-1, found %v", got)
	}
	services := make([]string, catalog.MaxRulePatterns)
	for i := range services {
		services[i] = fmt.Sprintf(`"x%d/y"`, i)
	}
	for i := range catalog.MaxExportPatterns / catalog.MaxRulePatterns {
		f.commit(&state.PutObject{
			ObjectKey: catalog.ObjectKey{Kind: catalog.KindExportRule, Name: fmt.Sprintf("r%d", i)},
			Spec:      fmt.Appendf(nil, `{"services":[%s],"clusters":["west-1"]}`, strings.Join(services, ",")),
		})
	}
	// The 39 rules r0 to r38 have 257 patterns each, so only 38 fit into the limit of 10,000. They count in the order of their names,
	// in which r9 is the last.
	if got := f.problems()["export-rule-beyond"]; got == nil || got.GetSubject() != "export rule r9" {
		t.Errorf("expected rule r9 to be beyond the limit, found %v", got)
	}
}

// A lagging replica must not evaluate a rule against outdated exports. Here it learns of shop/cart only when it catches up.
func TestApplyExportRulesCatchesUpFirst(t *testing.T) {
	f := newFixture(t)
	f.appliedAtCatchUp = &state.PutSets{
		Cluster: "west-1",
		Source:  "api",
		Upserts: []catalog.EndpointSet{endpointSet("west-1", "api", "cart", "10.1.0.1")},
	}
	_, err := f.applyRules(rule("shop", "shop/cart", noClusters))
	expectRefusal(t, err, codes.FailedPrecondition, "TAKES_AWAY") // the rule would refuse that existing export
	f.cannotCatchUp = state.FromCode("no-quorum", "none leads")
	_, err = f.applyRules(rule("shop", "bank/*", noClusters))
	if rpc.Reason(err) != "NO_QUORUM" {
		t.Errorf("expected NO_QUORUM when the replica cannot catch up, found %v", err)
	}
}
