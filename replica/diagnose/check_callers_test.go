package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/replica/xdsclients"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/xds/presence"
)

// withCallerFault returns a setup in which count calls from shop/web have failed, because it asked for a port or a name that
// does not exist.
func withCallerFault(service string, cause signals.Cause, asked string, count uint64) func(*View) {
	return func(v *View) {
		name := catalog.ServiceName{Namespace: "shop", Name: service}
		faults := []loadreport.Fault{{Caller: "shop/web", Service: name, Cause: cause, Asked: asked, Count: count}}
		v.Features = append(v.Features, loadreport.Faults(faults))
	}
}

const sidecarInPod, sidecarOnMachine = true, false

// withLostSidecar returns a setup in which the sidecar web-0 has been without its xDS connection for age.
func withLostSidecar(inPod bool, age time.Duration) func(*View) {
	return func(v *View) {
		sidecar := presence.Sidecar{Identity: "web", Address: netip.MustParseAddr("10.0.0.7"), Name: "web-0", InPod: inPod}
		v.Features = append(v.Features, xdsclients.LostSidecars{{Sidecar: sidecar, Since: v.Now.Add(-age), Dropped: true}})
	}
}

var _ = registerCases(
	problemCase{
		name:     "a caller has a wrong port",
		setup:    withCallerFault("checkout", signals.UnknownPort, "port 81", 5),
		want:     []finding{{Severity: "warning", Code: "caller-fault", Subject: "calls from shop/web to shop/checkout"}},
		wantText: "(port 81)",
	},
	problemCase{
		name:  "two calls to a wrong port are too few to report",
		setup: withCallerFault("checkout", signals.UnknownPort, "port 81", 2),
	},
	problemCase{
		name:     "a caller has a wrong name",
		setup:    withCallerFault(signals.UnknownNames, signals.UnknownName, "chekout.shop.svc.clusterset.local", 5),
		want:     []finding{{Severity: "warning", Code: "caller-fault", Subject: "calls from shop/web to shop/unknown-names"}},
		wantText: "did you mean shop/checkout",
	},
	problemCase{
		name:  "a caller was up before its service",
		setup: withCallerFault(signals.UnknownNames, signals.UnknownName, "checkout.shop.svc.clusterset.local", 5),
	},
	problemCase{
		name:     "the sidecar of a pod is cut off",
		setup:    withLostSidecar(sidecarInPod, 2*time.Hour),
		want:     []finding{{Severity: "warning", Code: "xds-client-lost", Subject: `sidecar of workload web at 10.0.0.7 in pod "web-0"`}},
		wantText: "its pod has not ended",
	},
	problemCase{
		name:     "the machine of a caller may be off",
		setup:    withLostSidecar(sidecarOnMachine, 2*time.Hour),
		want:     []finding{{Severity: "info", Code: "xds-client-lost", Subject: `sidecar of workload web at 10.0.0.7 on machine "web-0"`}},
		wantText: "do nothing",
	},
)
