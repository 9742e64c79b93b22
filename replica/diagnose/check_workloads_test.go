package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/replica/policycheck"
	"github.com/federator/federator/replica/xdsclients"
	"github.com/federator/federator/telemetry/envoyoverload"
	"github.com/federator/federator/telemetry/failedopen"
)

const webID = "spiffe://acme.example/ns/shop/sa/web"

func withSnapshot(s feature.Snapshot) func(*View) {
	return func(v *View) { v.Features = append(v.Features, s) }
}

// withServerCertificate returns a setup with the result of verifying the certificate of shop/checkout at 10.0.0.7:80.
func withServerCertificate(verdict policycheck.Verdict) func(*View) {
	return func(v *View) {
		snapshotOf[*policycheck.Ports](v).Handshakes = []policycheck.Handshake{{
			ClusterPort: policycheck.ClusterPort{Set: shopSet("us-west-0", "file", "checkout").SetKey, Port: 80},
			Address:     netip.AddrPortFrom(machine, 80),
			Answer:      policycheck.AsksForCertificate,
			Certificate: verdict,
		}}
	}
}

func withOOMKill(ago time.Duration) func(*View) {
	return withSnapshot(xdsclients.KilledSidecars{{Identity: webID, Node: "m", Address: machine, At: noon.Add(-ago)}})
}

func withOverloadReport(ago time.Duration) func(*View) {
	var table envoyoverload.Table
	table.Note(envoyoverload.Envoy{Identity: webID, Address: machine}, noon.Add(-ago))
	return withSnapshot(&table)
}

func withSkippedProcessor(ago time.Duration) func(*View) {
	var table failedopen.Table
	table.Note("externalProcessor of edgepolicy/shop/quota", noon.Add(-ago))
	return withSnapshot(&table)
}

var _ = registerCases([]problemCase{{
	name:     "requests skip a processor",
	setup:    withSkippedProcessor(time.Second),
	want:     []finding{{Severity: "warning", Code: "processor-skipped", Subject: "externalProcessor of edgepolicy/shop/quota"}},
	wantText: "failOpen",
}, {
	name:  "a processor works again",
	setup: withSkippedProcessor(2 * time.Minute),
}, {
	name:     "a server's certificate has expired",
	setup:    withServerCertificate(policycheck.Verdict{Workload: webID, Invalid: "expired at noon"}),
	want:     []finding{{Severity: "error", Code: "workload-certificate-invalid", Subject: "service shop/checkout in cluster us-west-0"}},
	wantText: `sa/web" at 10.0.0.7:80 expired at noon`,
}, {
	name:  "a server has not renewed",
	setup: withServerCertificate(policycheck.Verdict{Workload: webID, Overdue: noon}),
	want: []finding{{
		Severity: "warning",
		Code:     "workload-certificate-expiring",
		Subject:  "service shop/checkout in cluster us-west-0",
	}},
	wantText: "has not been renewed",
}, {
	name: "a client has not renewed",
	setup: withSnapshot(xdsclients.Certificates{Overdue: []xdsclients.Overdue{
		{Identity: webID, Address: machine, Expires: noon}, {Identity: webID, Address: machine, Expires: noon},
	}}),
	want:     []finding{{Severity: "warning", Code: "workload-certificate-expiring", Subject: "workload " + webID + " at 10.0.0.7"}},
	wantText: "has not been renewed",
}, {
	name:     "a sidecar has an old root",
	setup:    withSnapshot(xdsclients.Certificates{Distrusting: []xdsclients.Distrusting{{Address: machine, Identity: webID}}}),
	want:     []finding{{Severity: "error", Code: "xds-root-untrusted", Subject: "xDS client at 10.0.0.7"}},
	wantText: webID,
}, {
	name:  "a sidecar was killed",
	setup: withOOMKill(time.Minute),
	want: []finding{{
		Severity: "warning",
		Code:     "sidecar-out-of-memory",
		Subject:  "sidecar of workload " + webID + ` at 10.0.0.7 on machine "m"`,
	}},
	wantText: "lack of memory",
}, {
	name:  "a sidecar was killed long ago",
	setup: withOOMKill(2 * time.Hour),
}, {
	name:     "an Envoy's last report shows an overload",
	setup:    withOverloadReport(5 * time.Second),
	want:     []finding{{Severity: "warning", Code: "envoy-overloaded", Subject: "Envoy of workload " + webID + " at 10.0.0.7"}},
	wantText: "new connections wait in its queue",
}, {
	name:  "an Envoy was overloaded two reports ago",
	setup: withOverloadReport(10 * time.Second),
}, {
	name:     "a scanner rejects the replica",
	setup:    withSnapshot(xdsclients.Certificates{Distrusting: []xdsclients.Distrusting{{Address: machine}}}),
	want:     []finding{{Severity: "info", Code: "xds-root-untrusted", Subject: "xDS client at 10.0.0.7"}},
	wantText: "ignore this",
}}...)
