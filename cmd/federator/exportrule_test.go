package main

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/federator/federator/internal/api/pb"
)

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

// The command prints the fake agent's response as in its golden file, and as valid JSON with -o json. Only the
// check of a refused export exits with a code other than 0.
func TestExportRuleCheck(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	for _, tc := range []struct{ golden, command string }{
		{"export-rule-check-allowed", "export-rule check payments/api --cluster us-1"},
		{"export-rule-check-refused", "export-rule check payments/api --cluster eu-1"},
		{"export-rule-check-unknown", "export-rule check payments/api --cluster mars-1"},
	} {
		got, errOut, code := runCLI(t, noStdin, append(strings.Fields(tc.command), "--socket", socket)...)
		want := exitOK
		if strings.HasSuffix(tc.golden, "refused") {
			want = exitProblems
		}
		if errOut != "" || code != want {
			t.Errorf("%s: got exit code %d and %q on stderr, want %d and nothing", tc.command, code, errOut, want)
		}
		golden(t, tc.golden, got)
		out, _, _ := runCLI(t, noStdin, append(strings.Fields(tc.command), "--socket", socket, "-o", "json")...)
		var v map[string]any
		if err := json.Unmarshal([]byte(out), &v); err != nil {
			t.Errorf("%s: want a JSON object, got %v\n%s", tc.command, err, out)
		}
	}
}

func TestExportRuleCheckRequiresACluster(t *testing.T) {
	_, errOut, code := runCLI(t, noStdin, "export-rule", "check", "payments/api")
	if code != exitUsage || !strings.Contains(errOut, "--cluster is missing") {
		t.Errorf("exit code %d, stderr %q", code, errOut)
	}
}
