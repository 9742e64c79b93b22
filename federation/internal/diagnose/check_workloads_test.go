package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/federation/internal/xdsclients"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/wiring/policycheck"
)

const webID = "spiffe://acme.example/ns/shop/sa/web"

func withSnapshot(s feature.Snapshot) func(*View) {
	return func(v *View) { v.Features = append(v.Features, s) }
}

func withServerCertificate(verdict policycheck.Verdict) func(*View) {
	return func(v *View) {
		snapshotOf[*policycheck.Ports](v).Handshakes = []policycheck.Handshake{{
			ClusterPort: policycheck.ClusterPort{Set: set("us-west-0", "file", "checkout").SetKey, Port: 80},
			Address:     netip.AddrPortFrom(machine, 80),
			Answer:      policycheck.AsksForCertificate,
			Certificate: verdict,
		}}
	}
}

func withKill(ago time.Duration) func(*View) {
	return withSnapshot(xdsclients.Bootstraps{{Identity: webID, Node: "m", Address: machine, OutOfMemory: noon.Add(-ago)}})
}

var _ = provoke([]problemCase{
	{"a server's certificate has expired", withServerCertificate(policycheck.Verdict{Workload: webID, Invalid: "expired at noon"}),
		"error workload-certificate-invalid service shop/checkout in cluster us-west-0", `sa/web" at 10.0.0.7:80 expired at noon`},
	{"a server has not renewed", withServerCertificate(policycheck.Verdict{Workload: webID, Overdue: noon}),
		"warning workload-certificate-expiring service shop/checkout in cluster us-west-0", "has not been renewed"},
	{"a client has not renewed", withSnapshot(xdsclients.Certificates{Overdue: []xdsclients.Overdue{
		{Identity: webID, Address: machine, Expires: noon}, {Identity: webID, Address: machine, Expires: noon},
	}}), "warning workload-certificate-expiring workload " + webID + " at 10.0.0.7", "has not been renewed"},
	{"a sidecar has an old root",
		withSnapshot(xdsclients.Certificates{Distrusting: []xdsclients.Distrusting{{Address: machine, Identity: webID}}}),
		"error xds-root-untrusted xDS client at 10.0.0.7", webID},
	{"an Envoy has a bootstrap without signals",
		withSnapshot(xdsclients.Bootstraps{{Identity: webID, Node: "edge", Address: machine, IsOld: true, NoSignals: true}}),
		"info old-bootstrap Envoys of workload " + webID, `"edge" at 10.0.0.7, so latency, causes and plaintext calls are unknown`},
	{"a sidecar was killed", withKill(time.Minute),
		"warning sidecar-out-of-memory sidecar of workload " + webID + ` at 10.0.0.7 on machine "m"`, "lack of memory"},
	{"it was killed long ago", withKill(2 * time.Hour), "", ""},
	{"a scanner rejects the replica", withSnapshot(xdsclients.Certificates{Distrusting: []xdsclients.Distrusting{{Address: machine}}}),
		"info xds-root-untrusted xDS client at 10.0.0.7", "ignore this"},
}...)
