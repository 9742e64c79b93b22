package locality

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// This file has the rules of the reference implementation for separate networks.

func refRemote(in Input, region string) bool {
	t := in.Conditions.Topology
	return t.NetworkOf(region) != t.NetworkOf(in.Client.Region)
}

// refKnowsPath reports whether the client reaches a region through the gateways of this replica's network.
func refKnowsPath(in Input, region string) bool {
	return refRemote(in, region) && !in.DirectOnly && !in.Conditions.Topology.Remote(in.Client.Region)
}

func refLacksLane(in Input, b catalog.Backend, e catalog.Endpoint) bool {
	return refKnowsPath(in, b.Region) && b.Lanes.Number(webPort.Number, e.Slot) == 0
}

func refUnreachable(in Input, region string) bool {
	return refRemote(in, region) && in.DirectOnly || refKnowsPath(in, region) && len(in.Conditions.Topology.Paths[region].Gateways) == 0
}

func refPathDown(in Input, region string) bool {
	return refKnowsPath(in, region) && in.Conditions.Topology.Paths[region].State != catalog.PathUp
}

func refReachesAny(in Input) bool {
	return slices.ContainsFunc(refGather(in, catalog.Scope{}), func(p *refZone) bool { return !refUnreachable(in, p.at.Region) })
}

// refSafety lists the exclusions that break a safety rule.
type refSafety struct {
	unsafeEvacuations []string
	unsafeDrill       bool
}

// refFlat evaluates the safety rules on a flat network, if the client cannot use gateways.
func refFlat(in Input) (result refSafety, ok bool) {
	if !in.DirectOnly {
		return result, false
	}
	flat := *in.Conditions
	flat.Topology, in.Conditions, in.DirectOnly = nil, &flat, false
	policy, _ := flat.Policy(in.Service.Name)
	zones, unsafe := refChoose(in, &policy, refGather(in, catalog.Scope{}))
	_, _, result.unsafeDrill = refDrill(in, policy, zones)
	result.unsafeEvacuations = unsafe
	return result, true
}

// drawNetworks puts the regions into up to three networks, with random paths and lanes.
func drawNetworks(t *rapid.T) Input {
	in := drawInput(t).withTopology()
	for _, region := range testRegions[:3] {
		if network := rapid.SampledFrom([]string{"aws", "gcp", "azure"}).Draw(t, "network"); network != "aws" {
			in.inNetwork(region, network, rapid.SampledFrom([]catalog.Path{pathUp, pathUp, pathDown, noGateway}).Draw(t, "path"))
		}
	}
	for i := range in.Service.Backends {
		b := &in.Service.Backends[i]
		if rapid.IntRange(0, 3).Draw(t, "few lanes") == 0 {
			b.Lanes = lanesTo(b.Set, 20000, webPort.Number, rapid.SliceOfN(rapid.Uint8Range(1, 6), 0, 4).Draw(t, "slots")...)
		}
	}
	in.Port = rapid.SampledFrom([]uint16{0, webPort.Number}).Draw(t, "port")
	in.DirectOnly = rapid.IntRange(0, 2).Draw(t, "direct") == 0
	return in
}

// Resolve must match the simple implementation in reference_test.go when the regions are in random networks with random gateway
// paths.
func TestResolveAgreesWithTheReferenceAcrossNetworks(t *testing.T) {
	checkAgainstReference(t, drawNetworks)
}

// An endpoint in the client's network has an address. An endpoint in another network has Remote instead, with at least one
// gateway address (an entrance) if this replica knows the client's path.
func TestResolveListsOnlyReachableEndpoints(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawNetworks(t)
		for _, p := range Resolve(in).Priorities {
			for _, l := range p.Localities {
				for _, e := range l.Endpoints {
					// refRemote says, independently of Resolve, whether the region is outside the client's network.
					if remote := refRemote(in, l.Region); e.Address.IsValid() == remote || (e.Remote != nil) != remote ||
						(l.Remote() != nil) != remote {
						t.Fatalf("an endpoint in %s has the address %s and the remote part %v", l, e.Address, e.Remote)
					}
					// The replica knows the path if the client uses the gateways of its network. 1 asks for one gateway.
					if refKnowsPath(in, l.Region) && len(e.Remote.Entrances(webPort.Number, 1)) == 0 {
						t.Fatalf("%s in %s has no entrance", e.ID, l)
					}
				}
			}
		}
	})
}

// Moving regions into other networks changes no share and no exclusion, as long as all gateway paths are up.
func TestWorkingPathsResolveLikeAFlatNetwork(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		want := Resolve(in)
		got := Resolve(in.withTopology().inNetwork("eu-central", "gcp", pathUp).inNetwork("asia-east", "azure", pathUp))
		if diff := cmp.Diff(prioritiesOf(want), prioritiesOf(got)); diff != "" {
			t.Fatalf("priorities (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(exclusionsOf(want.Omitted), exclusionsOf(got.Omitted)); diff != "" {
			t.Fatalf("omitted (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(exclusionsOf(want.Ignored), exclusionsOf(got.Ignored)); diff != "" {
			t.Fatalf("ignored (-want +got):\n%s", diff)
		}
	})
}

// Both regions in the client's network are out. The client cannot use gateways, so they are its last resort. The safety rule counts
// only eu-central, so evacuating asia-east takes nothing from it, and the client must follow that evacuation.
func TestEvacuatingARegionThatIsOutBreaksNoSafetyRule(t *testing.T) {
	in := world("asia-east/a h", "af-south/a h", "eu-central/a h").withTopology().inNetwork("eu-central", "gcp", pathUp).
		policy(catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}).
		reach("asia-east", catalog.Out).reach("af-south", catalog.Out).
		evacuate("asia-east", fromTheStart).with(directOnly)
	want := []prioritySummary{{Load: 100, Localities: []localityShare{{At: "af-south/a", Percent: 100, Stale: true}}}}
	if diff := cmp.Diff(want, prioritiesOf(Resolve(in))); diff != "" {
		t.Errorf("priorities (-want +got):\n%s", diff)
	}
	checkAgainstReference(t, func(*rapid.T) Input { return in })
}
