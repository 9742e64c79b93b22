package selfcheck

import (
	"strings"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeReplicaOverloaded = problem.Replicas.Declare("replica-overloaded", problem.Warning, "Replica is overloaded",
	problem.See("../operate/recover-replica.md#a-replica-is-overloaded"))

// ReportOverloadFor is how long the problem lasts after work was dropped.
const ReportOverloadFor = 5 * time.Second

// Overload says which parts of a replica have dropped work within [ReportOverloadFor]. Peer and XDS are its TLS ports.
type Overload struct{ Peer, XDS, Certificates, Streams, DNS, PublicDNS bool }

// Examine implements [feature.Snapshot].
func (s Overload) Examine(f *feature.Facts) []feature.Problem {
	var dropped []string
	add := func(overloaded bool, work string) {
		if overloaded {
			dropped = append(dropped, work)
		}
	}
	add(s.Peer, "new connections to its peer port")
	add(s.XDS, "new connections to its xDS port")
	add(s.Certificates, "requests for certificates")
	add(s.Streams, "new xDS streams")
	add(s.DNS, "DNS queries")
	add(s.PublicDNS, "DNS queries for the public zone")
	if len(dropped) == 0 {
		return nil
	}
	return []feature.Problem{{
		Code:     codeReplicaOverloaded,
		Subject:  "replica " + f.Replica,
		Affects:  feature.OfRegion(f.Region),
		Expected: "it serves all its clients",
		Found:    "it drops " + strings.Join(dropped, " and ") + ", because too many are waiting",
		Action: "if many clients have just started or reconnected, wait, because they retry. " +
			"Otherwise give it more CPU, add replicas, or find the clients that cause the load",
	}}
}
