package diagnose

import (
	"time"

	"github.com/federator/federator/machine/takeback"
)

var _ = registerCases(problemCase{
	name: "a restored region has not asked for this replica's copy",
	setup: func(v *View) {
		kept := takeback.KeptCopy{Region: "eu-central", Since: v.Now.Add(-time.Hour), Differ: []string{"eu-1/shop/web"}}
		v.Features = append(v.Features, takeback.Snapshot{Unclaimed: []takeback.KeptCopy{kept}})
	},
	want:     []finding{{Severity: "warning", Code: "services-not-taken-back", Subject: "copy of region eu-central"}},
	wantText: "eu-1/shop/web",
})
