package main

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/api/pb"
)

// contestedExport is the export that the fake agent reports as refused after any rule is applied, and as allowed again after any
// rule is deleted.
var contestedExport = &pb.RefusedExport{
	Service:   "payments/api",
	Cluster:   "eu-1",
	Region:    "eu-central",
	Rules:     []string{"default-deny", "payments"},
	Endpoints: 3,
}

func (f *fakeAgent) ApplyExportRules(_ context.Context, r *pb.ApplyExportRulesRequest) (*pb.ApplyExportRulesResponse, error) {
	out := &pb.ApplyExportRulesResponse{TakesAway: []*pb.RefusedExport{contestedExport}}
	for _, rule := range r.GetRules() {
		if !strings.HasPrefix(string(rule.GetSpec()), `{"services":["`) {
			return nil, status.Errorf(codes.InvalidArgument, "found %s", rule.GetSpec())
		}
		out.Rules = append(out.Rules, &pb.ExportRuleChange{
			Name:     rule.GetName(),
			Action:   "created",
			Warnings: []string{"not known: cluster mars-1; it counts once it joins"},
		})
	}
	if !r.GetForce() && !r.GetDryRun() {
		return nil, status.Error(codes.FailedPrecondition, "nothing was changed, because that takes away 1 export(s)")
	}
	return out, nil
}

func (f *fakeAgent) ListExportRules(context.Context, *pb.ListExportRulesRequest) (*pb.ListExportRulesResponse, error) {
	return &pb.ListExportRulesResponse{Rules: []*pb.ExportRuleInfo{{Name: "payments",
		Spec: []byte(`{"services":["payments/*"],"clusters":["us-1"]}`), Refuses: 1,
		Meta: &pb.ObjectMeta{Generation: 2, Written: atHour(1), Region: "us-west", Actor: "uid:0@us-west-0"}}}}, nil
}

func (f *fakeAgent) GetExportRule(_ context.Context, r *pb.GetExportRuleRequest) (*pb.ExportRuleInfo, error) {
	return &pb.ExportRuleInfo{Name: r.GetName(), Spec: []byte(`{"services":["payments/*"],"clusters":["us-1","region:us-west"]}`)}, nil
}

func (f *fakeAgent) DeleteExportRule(_ context.Context, r *pb.DeleteExportRuleRequest) (*pb.DeleteExportRuleResponse, error) {
	return &pb.DeleteExportRuleResponse{GivesBack: []*pb.RefusedExport{contestedExport}}, nil
}

// CheckExport allows the cluster us-1, refuses eu-1, and knows no other cluster. Naming lists the rules that match the service.
func (f *fakeAgent) CheckExport(_ context.Context, r *pb.CheckExportRequest) (*pb.CheckExportResponse, error) {
	out := &pb.CheckExportResponse{Service: r.GetService(), Cluster: r.GetCluster(), Allowed: true}
	switch r.GetCluster() {
	case "us-1":
		out.Region = "us-west"
		out.Naming = []string{"default-deny", "payments"}
		out.Allowing = []string{"payments"}
	case "eu-1":
		out.Region = "eu-central"
		out.Naming = []string{"payments"}
		out.Allowed = false
		out.Exported = true
	}
	return out, nil
}

const rules = "kind: ExportRule\nname: payments\nspec: {services: [payments/*], clusters: [us-1]}\n"

// Each export-rule command prints the fake agent's response as in its golden file, and as valid JSON with -o json. Only the
// check of a refused export exits with a code other than 0.
func TestExportRulesAreShownAndChanged(t *testing.T) {
	// The standard input, rules, has the rule "payments", which lets only cluster us-1 export payments/*.
	socket := serve(t, &fakeAgent{})
	for _, tc := range []struct{ golden, command string }{
		{"export-rule-apply", "export-rule apply -f - --dry-run"},
		{"export-rule-list", "export-rule list"},
		{"export-rule-get", "export-rule get payments"},
		{"export-rule-delete", "export-rule delete payments"},
		{"export-rule-check-allowed", "export-rule check payments/api --cluster us-1"},
		{"export-rule-check-refused", "export-rule check payments/api --cluster eu-1"},
		{"export-rule-check-unknown", "export-rule check payments/api --cluster mars-1"},
	} {
		got, errOut, code := runCLI(t, rules, append(strings.Fields(tc.command), "--socket", socket)...)
		want := exitOK
		if strings.HasSuffix(tc.golden, "refused") {
			want = exitProblems
		}
		if errOut != "" || code != want {
			t.Errorf("%s: got exit code %d and %q on stderr, want %d and nothing", tc.command, code, errOut, want)
		}
		golden(t, tc.golden, got)
		out, _, _ := runCLI(t, rules, append(strings.Fields(tc.command), "--socket", socket, "-o", "json")...)
		var v map[string]any
		if err := json.Unmarshal([]byte(out), &v); err != nil {
			t.Errorf("%s: want a JSON object, got %v\n%s", tc.command, err, out)
		}
	}
}

// The fake agent claims that any rule would refuse an existing export, so "apply" needs --force. An invalid file is reported
// with its line, and a missing flag or argument is a usage error.
func TestExportRuleErrors(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	for _, tc := range []struct {
		command, stdin string
		code           int
		want           string
	}{
		{command: "export-rule apply -f -", stdin: rules, code: exitFailed, want: "takes away 1 export(s)"},
		{command: "export-rule apply -f - --force", stdin: rules, code: exitOK, want: ""},
		{
			command: "export-rule apply -f - --force",
			stdin:   strings.Replace(rules, "payments/*", "payments", 1),
			code:    exitFailed,
			want:    `-: line 3: export rule "payments": services[0]: pattern "payments": expected NAMESPACE/NAME`,
		},
		{command: "export-rule apply", code: exitUsage, want: "--file is missing"},
		{command: "export-rule check payments/api", code: exitUsage, want: "--cluster is missing"},
		{command: "export-rule get", code: exitUsage, want: "accepts 1 arg"},
	} {
		_, errOut, code := runCLI(t, tc.stdin, append(strings.Fields(tc.command), "--socket", socket)...)
		if code != tc.code || !strings.Contains(errOut, tc.want) {
			t.Errorf("%s: exit code %d, stderr %q; want %d, %q", tc.command, code, errOut, tc.code, tc.want)
		}
	}
}

func TestExportRuleDeleteReportsDryRun(t *testing.T) {
	out, errOut, code := runCLI(t, noStdin, "export-rule", "delete", "payments", "--dry-run", "--socket", serve(t, &fakeAgent{}))
	if want := "export rule payments would be deleted\n"; code != exitOK || !strings.HasPrefix(out, want) {
		t.Errorf("exit code %d, stdout %q, stderr %q; want %q first", code, out, errOut, want)
	}
}
