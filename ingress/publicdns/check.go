package publicdns

import (
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codePublicDNSNotListening = problem.PublicDNS.Declare("public-dns-not-listening", problem.Error, "Public DNS port cannot be opened")
	codePublicNameRefused     = problem.PublicDNS.Declare("public-name-refused", problem.Warning, "Host name is not published",
		problem.See("../ingress/global-failover.md#who-may-use-a-host-name"))
	codePublicDNSUnknownRegion = problem.PublicDNS.Declare("public-dns-unknown-region", problem.Warning,
		"Public DNS names an unknown region")
	codePublicGatewayDegraded = problem.PublicDNS.Declare("public-gateway-degraded", problem.Warning,
		"Gateway has no valid public certificate")
	codePublicAddressShared = problem.PublicDNS.Declare("public-address-shared", problem.Warning, "Regions share a public address",
		problem.See("ingress.md#public-addresses"))
)

// Snapshot is the state of public DNS in one replica.
type Snapshot struct {
	Config  publiczone.Config
	Replica string
	Report
	// Obstacles say why addresses of the server could not be opened.
	Obstacles []string
}

// Report says what is wrong with the host names of a cluster.
type Report struct {
	Refusals []Refusal
	// Defects say why addresses of a Gateway are degraded. SharedAddresses are those that another region publishes too.
	Defects, SharedAddresses map[traffic.Name][]string
}

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(f *feature.Facts) []feature.Problem {
	problems := slices.Concat(s.closedSockets(), s.unpublishedNames(), s.degradedGateways(), s.sharedAddresses(), s.unknownRegions(f))
	return feature.OfRegion(f.Region).Cover(problems)
}

func (s Snapshot) closedSockets() []feature.Problem {
	if len(s.Obstacles) == 0 {
		return nil
	}
	return []feature.Problem{{
		Code: codePublicDNSNotListening, Subject: "replica " + s.Replica,
		Expected: "it serves zone " + s.Config.Zone,
		Found:    brief.List(s.Obstacles, feature.MaxListed),
		Action:   "free the address, or change publicDNS.listen; the replica keeps trying",
	}}
}

func (s Snapshot) unpublishedNames() (problems []feature.Problem) {
	reasons := map[traffic.Name][]string{}
	for _, r := range s.Refusals {
		reasons[r.Gateway] = append(reasons[r.Gateway], fmt.Sprintf("%s is not published: %s", r.Host, r.Reason))
	}
	for _, gateway := range slices.SortedFunc(maps.Keys(reasons), traffic.Name.Compare) {
		problems = append(problems, feature.Problem{
			Code: codePublicNameRefused, Subject: "Gateway " + gateway.String(),
			Affects:  feature.OfGateway(gateway),
			Expected: "its host names in zone " + s.Config.Zone + " lead to it",
			Found:    brief.List(reasons[gateway], feature.MaxListed),
			Action:   "choose another host name, or use Gateways of one namespace for it in all clusters",
		})
	}
	return problems
}

func (s Snapshot) degradedGateways() (problems []feature.Problem) {
	for _, gateway := range slices.SortedFunc(maps.Keys(s.Defects), traffic.Name.Compare) {
		problems = append(problems, feature.Problem{
			Code:     codePublicGatewayDegraded,
			Subject:  "Gateway " + gateway.String(),
			Affects:  feature.OfGateway(gateway),
			Expected: "each of its Envoys completes a TLS handshake for its public host names",
			Found:    brief.List(s.Defects[gateway], 3),
			Action:   "give it a valid certificate for that name; until then, public DNS leads to it only if no other gateway works",
		})
	}
	return problems
}

func (s Snapshot) sharedAddresses() (problems []feature.Problem) {
	for _, gateway := range slices.SortedFunc(maps.Keys(s.SharedAddresses), traffic.Name.Compare) {
		problems = append(problems, feature.Problem{
			Code:     codePublicAddressShared,
			Subject:  "Gateway " + gateway.String(),
			Affects:  feature.OfGateway(gateway),
			Expected: "each region publishes its own addresses, so that public DNS can choose between the regions",
			Found:    "several regions publish " + brief.List(s.SharedAddresses[gateway], feature.MaxListed) + " from its field addresses",
			Action: "print the bootstrap of each Envoy again, with --advertise and the address that leads to it, and restart it; " +
				"or give each region a Gateway of its own",
		})
	}
	return problems
}

func (s Snapshot) unknownRegions(f *feature.Facts) []feature.Problem {
	known := append(f.Conditions.Regions(), f.Region)
	unknown := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Config.Clients)), func(region string) bool { return slices.Contains(known, region) })
	if len(unknown) == 0 {
		return nil
	}
	return []feature.Problem{{
		Code: codePublicDNSUnknownRegion, Subject: "replica " + s.Replica,
		Expected: "publicDNS.clients lists regions of this federation",
		Found:    "it lists " + brief.List(unknown, feature.MaxListed) + ", whose clients may not get the nearest region",
		Action:   "ignore this if the region has yet to join; otherwise correct the name, and restart the replica",
	}}
}
