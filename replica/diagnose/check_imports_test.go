package diagnose

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// importCases are the states of the ServiceImports in a cluster. The replica that holds a Lease writes them.
func importCases() []problemCase {
	with := func(i Imports) func(*View) { return func(v *View) { v.Imports = &i } }
	ago := func(d time.Duration) time.Time { return noon.Add(-d) }
	return []problemCase{{
		name:  "this replica writes",
		setup: with(Imports{Writer: true, Holder: "us-west-0", Imports: 3}),
	}, {
		name:  "another replica writes",
		setup: with(Imports{Holder: "us-west-1"}),
	}, {
		name:  "the API server restarts",
		setup: with(Imports{Holder: "us-west-1", Unanswered: ago(codeImportsUnanswered.ShowsAfter / 2)}),
	}, {
		name:     "the API server is unreachable, which hides an earlier refusal",
		setup:    with(Imports{Holder: "us-west-1", Unanswered: ago(time.Minute), Refused: "before"}),
		want:     []finding{{Severity: "warning", Code: "imports-unanswered", Subject: "imports of cluster us-west-0"}},
		wantText: "kube-proxy keeps using them",
	}, {
		name:     "a role is missing",
		setup:    with(Imports{Refused: "leases is forbidden"}),
		want:     []finding{{Severity: "error", Code: "imports-refused", Subject: "imports of cluster us-west-0"}},
		wantText: "leases is forbidden",
	}, {
		name:     "the API server knows no imports",
		setup:    with(Imports{Writer: true, Holder: "us-west-0", Unknown: "knows no serviceimports"}),
		want:     []finding{{Severity: "warning", Code: "imports-unwritten", Subject: "imports of cluster us-west-0"}},
		wantText: "knows no serviceimports",
	}, {
		name:     "no replica writes",
		setup:    with(Imports{}),
		want:     []finding{{Severity: "warning", Code: "imports-unwritten", Subject: "imports of cluster us-west-0"}},
		wantText: "federator-imports",
	}, {
		name:  "no replica writes just after the start",
		setup: func(v *View) { v.Imports, v.Started = &Imports{}, ago(10*time.Second) },
	}, {
		name:  "the writer has just begun and catches up",
		setup: with(Imports{Writer: true, Holder: "us-west-0", Behind: 3, BehindSince: ago(codeImportsBehind.ShowsAfter - 10*time.Second)}),
	}, {
		name:     "the writer's data is older than the imports",
		setup:    with(Imports{Writer: true, Holder: "us-west-0", Behind: 3, BehindSince: ago(2 * codeImportsBehind.ShowsAfter)}),
		want:     []finding{{Severity: "warning", Code: "imports-behind", Subject: "imports of cluster us-west-0"}},
		wantText: "3 services are not updated",
	}, {
		name:     "the API server refuses a slice",
		setup:    with(Imports{Writer: true, Holder: "us-west-0", Rejected: map[catalog.ServiceName]string{{Namespace: "shop", Name: "web"}: "no quota"}}),
		want:     []finding{{Severity: "error", Code: "imports-rejected", Subject: "ServiceImport shop/web"}},
		wantText: "no quota",
	}, {
		name:     "a foreign object has an import's name",
		setup:    with(Imports{Writer: true, Holder: "us-west-0", Foreign: []string{"Service shop/derived-x"}}),
		want:     []finding{{Severity: "warning", Code: "imports-foreign", Subject: "Service shop/derived-x"}},
		wantText: "delete or rename",
	}, {
		name:     "another controller reverts an import",
		setup:    with(Imports{Writer: true, Holder: "us-west-0", Contested: []string{"Service shop/derived-x"}}),
		want:     []finding{{Severity: "warning", Code: "imports-contested", Subject: "Service shop/derived-x"}},
		wantText: "federator.dev/import",
	}, {
		name:     "another controller overwrites the conditions of an export",
		setup:    with(Imports{Writer: true, Holder: "us-west-0", Contested: []string{"ServiceExport shop/checkout"}}),
		want:     []finding{{Severity: "warning", Code: "imports-contested", Subject: "ServiceExport shop/checkout"}},
		wantText: "one controller",
	}}
}

func TestStatusShowsImports(t *testing.T) {
	v := healthyView()
	if got := v.Status().GetImports(); got != nil {
		t.Errorf("expected no imports outside Kubernetes, found %v", got)
	}
	v.Imports = &Imports{Writer: true, Holder: "us-west-0", Imports: 3, Behind: 1, Foreign: []string{"a"}, Contested: []string{"b"}}
	want := &pb.ImportsStatus{Writer: true, Holder: "us-west-0", Imports: 3, Behind: 1, Foreign: []string{"a"}, Contested: []string{"b"}}
	if got := v.Status().GetImports(); !proto.Equal(got, want) {
		t.Errorf("found %v, expected %v", got, want)
	}
}
