package diagnose

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/peering/pb"
)

func importTroubles() []problemCase {
	with := func(i Imports) func(*View) { return func(v *View) { v.Imports = &i } }
	since := func(d time.Duration) time.Time { return noon.Add(-d) }
	return []problemCase{
		{"this replica writes", with(Imports{Writer: true, Holder: "us-west-0", Imports: 3}), "", ""},
		{"another replica writes", with(Imports{Holder: "us-west-1"}), "", ""},
		{"the API server restarts", with(Imports{Holder: "us-west-1", Unanswered: since(5 * time.Second)}), "", ""},
		{"the API server is away", with(Imports{Holder: "us-west-1", Unanswered: since(time.Minute), Refused: "before"}), "warning imports-unanswered imports of cluster us-west-0", "kube-proxy keeps using them"},
		{"a role is missing", with(Imports{Refused: "leases is forbidden"}), "error imports-refused imports of cluster us-west-0", "leases is forbidden"},
		{"the API server knows no imports", with(Imports{Writer: true, Holder: "us-west-0", Unknown: "knows no serviceimports"}), "warning imports-unwritten imports of cluster us-west-0", "knows no serviceimports"},
		{"nobody writes", with(Imports{}), "warning imports-unwritten imports of cluster us-west-0", "federator-imports"},
		{"nobody writes yet", func(v *View) { v.Imports, v.Started = &Imports{}, since(10*time.Second) }, "", ""},
		{"the writer has just begun and catches up", with(Imports{Writer: true, Holder: "us-west-0", Behind: 3, BehindSince: since(50 * time.Second)}), "", ""},
		{"the writer knows less than its objects say", with(Imports{Writer: true, Holder: "us-west-0", Behind: 3, BehindSince: since(2 * time.Minute)}), "warning imports-behind imports of cluster us-west-0", "3 services are not updated"},
		{"something is in the way", with(Imports{Writer: true, Holder: "us-west-0", Foreign: []string{"Service shop/derived-x"}}), "warning imports-foreign Service shop/derived-x", "delete or rename"},
		{"something changes one back", with(Imports{Writer: true, Holder: "us-west-0", Contested: []string{"Service shop/derived-x"}}), "warning imports-contested Service shop/derived-x", "federator.dev/import"},
		{"something reports on an export", with(Imports{Writer: true, Holder: "us-west-0", Contested: []string{"ServiceExport shop/checkout"}}), "warning imports-contested ServiceExport shop/checkout", "one controller"},
	}
}

func TestStatusShowsImports(t *testing.T) {
	v := healthyView()
	if got := v.Status().GetImports(); got != nil {
		t.Errorf("outside of Kubernetes it tells %v", got)
	}
	v.Imports = &Imports{Writer: true, Holder: "us-west-0", Imports: 3, Behind: 1, Foreign: []string{"a"}, Contested: []string{"b"}}
	want := &pb.ImportsStatus{Writer: true, Holder: "us-west-0", Imports: 3, Behind: 1, Foreign: []string{"a"}, Contested: []string{"b"}}
	if got := v.Status().GetImports(); !proto.Equal(got, want) {
		t.Errorf("it tells %v, expected %v", got, want)
	}
}
