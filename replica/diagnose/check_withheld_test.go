package diagnose

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/withheld"
)

func withheldFromPods(hasNamespace bool) func(*View) {
	return func(v *View) {
		name := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
		v.Features = append(v.Features, withheld.Snapshot{{Name: name, HasNamespace: hasNamespace}})
	}
}

var _ = registerCases(
	problemCase{
		name:     "pods ask for a service whose namespace is missing",
		setup:    withheldFromPods(false),
		want:     []finding{{Severity: "error", Code: "no-clusterset-ip", Subject: "shop/checkout in cluster us-west-0"}},
		wantText: "kubectl create namespace shop",
	},
	problemCase{
		name:     "pods ask for a service whose import is not ready",
		setup:    withheldFromPods(true),
		want:     []finding{{Severity: "error", Code: "no-clusterset-ip", Subject: "shop/checkout in cluster us-west-0"}},
		wantText: "kubectl -n shop describe serviceimport checkout",
	},
)
