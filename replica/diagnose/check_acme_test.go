package diagnose

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/ingress/acme"
	"github.com/federator/federator/ingress/zonerecords"
)

// withACME returns a setup in which us-west-0 is configured to accept DNS updates for ACME challenges, and is in the state s.
func withACME(s acme.Snapshot) func(*View) {
	s.Replica = "us-west-0"
	return func(v *View) { v.Features = append(v.Features, s) }
}

// withRecordButNoZone adds the DNSRecord "caa" to a replica that serves no public zone.
func withRecordButNoZone(v *View) {
	v.Objects = append(v.Objects, &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: "dnsrecord", Name: "caa"}})
	v.Features = append(v.Features, new(zonerecords.Table).Feature().Snapshot())
}

var certbotKey = zonerecords.KeyName{Name: "certbot", Namespace: "shop", Cluster: "us-west"}

var _ = registerCases(
	problemCase{
		name:  "ACME updates are accepted",
		setup: withACME(acme.Snapshot{}),
	},
	problemCase{
		name:     "the port for ACME updates is taken",
		setup:    withACME(acme.Snapshot{Obstacles: []string{"address already in use"}}),
		want:     []finding{{Severity: "error", Code: "acme-not-listening", Subject: "replica us-west-0"}},
		wantText: "address already in use",
	},
	problemCase{
		name:     "an ACME update was refused",
		setup:    withACME(acme.Snapshot{Refusals: map[zonerecords.KeyName]acme.Refusal{certbotKey: {Reason: "the signature is wrong"}}}),
		want:     []finding{{Severity: "warning", Code: "acme-update-refused", Subject: "ACME key certbot.shop.us-west"}},
		wantText: "the signature is wrong",
	},
	problemCase{
		name:     "a DNSRecord has no zone",
		setup:    withRecordButNoZone,
		want:     []finding{{Severity: "warning", Code: "public-record-refused", Subject: "dnsrecord/caa"}},
		wantText: "publicDNS.zone",
	},
)
