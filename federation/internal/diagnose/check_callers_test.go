package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/xdsclients"
	"github.com/federator/federator/internal/signals"
	"github.com/federator/federator/internal/signals/loadreport"
	"github.com/federator/federator/internal/xds/presence"
)

func withCallerFault(service string, cause signals.Cause, asked string, count uint64) func(*View) {
	return func(v *View) {
		name := catalog.ServiceName{Namespace: "shop", Name: service}
		faults := []loadreport.Fault{{Caller: "shop/web", Service: name, Cause: cause, Asked: asked, Count: count}}
		v.Features = append(v.Features, loadreport.CallerSnapshot{Faults: func() []loadreport.Fault { return faults }})
	}
}

func withLostSidecar(inPod bool, age time.Duration) func(*View) {
	return func(v *View) {
		sidecar := presence.Sidecar{Identity: "web", Address: netip.MustParseAddr("10.0.0.7"), Name: "web-0", InPod: inPod}
		v.Features = append(v.Features, xdsclients.LostSidecars{{Sidecar: sidecar, Since: v.Now.Add(-age), Dropped: true}})
	}
}

var _ = provoke(
	problemCase{"a caller has a wrong port", withCallerFault("checkout", signals.UnknownPort, "port 81", 5),
		"warning caller-fault calls from shop/web to shop/checkout", "(port 81)"},
	problemCase{"a caller has tried a wrong port twice", withCallerFault("checkout", signals.UnknownPort, "port 81", 2), "", ""},
	problemCase{"a caller has a wrong name", withCallerFault(signals.UnknownNames, signals.UnknownName, "chekout.shop.svc.clusterset.local", 5),
		"warning caller-fault calls from shop/web to shop/unknown-names", "did you mean shop/checkout"},
	problemCase{"a caller was up before its service",
		withCallerFault(signals.UnknownNames, signals.UnknownName, "checkout.shop.svc.clusterset.local", 5), "", ""},
	problemCase{"the sidecar of a pod is cut off", withLostSidecar(true, 2*time.Hour),
		`warning xds-client-lost sidecar of workload web at 10.0.0.7 in pod "web-0"`, "its pod has not ended"},
	problemCase{"the machine of a caller may be off", withLostSidecar(false, 2*time.Hour),
		`info xds-client-lost sidecar of workload web at 10.0.0.7 on machine "web-0"`, "do nothing"},
)
