package diagnose

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/ingress/acme"
	"github.com/federator/federator/internal/ingress/zonerecords"
)

func withACME(s acme.Snapshot) func(*View) {
	s.Replica = "us-west-0"
	s.Listens = true
	return func(v *View) { v.Features = append(v.Features, s) }
}

func withRecordButNoZone(v *View) {
	v.Objects = append(v.Objects, &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: "dnsrecord", Name: "caa"}})
	v.Features = append(v.Features, new(zonerecords.Table).Feature().Snapshot())
}

var certbotKey = zonerecords.KeyName{Name: "certbot", Namespace: "shop", Cluster: "us-west"}

var _ = provoke(
	problemCase{"ACME updates are accepted", withACME(acme.Snapshot{}), "", ""},
	problemCase{"the port for ACME updates is taken", withACME(acme.Snapshot{Obstacles: []string{"address already in use"}}),
		"error acme-not-listening replica us-west-0", "address already in use"},
	problemCase{"an ACME update was refused",
		withACME(acme.Snapshot{Refusals: map[zonerecords.KeyName]acme.Refusal{certbotKey: {Reason: "the signature is wrong"}}}),
		"warning acme-update-refused ACME key certbot.shop.us-west", "the signature is wrong"},
	problemCase{"a DNSRecord has no zone", withRecordButNoZone, "warning public-record-refused dnsrecord/caa", "publicDNS.zone"},
)
