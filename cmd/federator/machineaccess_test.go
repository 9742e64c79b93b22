package main

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/mesh/egressxds"
	"github.com/federator/federator/test/support/must"
)

const registeredMachine = "abc/0123456789abcdef01234567"

// groupAgent has one registered machine, and one xDS server with a public address.
type groupAgent struct {
	pb.UnimplementedOperatorServer
	revoked []string
}

func (*groupAgent) Services(context.Context, *pb.ServicesRequest) (*pb.ServicesResponse, error) {
	return &pb.ServicesResponse{Services: []*pb.ServiceSummary{{Name: "shop/web"}}}, nil
}

func (*groupAgent) Endpoints(context.Context, *pb.EndpointsRequest) (*pb.EndpointsResponse, error) {
	return &pb.EndpointsResponse{Endpoints: []*pb.EndpointInfo{{Origin: "machine/" + registeredMachine}}}, nil
}

func (g *groupAgent) RevokeMachineToken(_ context.Context, r *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	g.revoked = append(g.revoked, r.GetId())
	return &pb.RevokeTokenResponse{}, nil
}

func (*groupAgent) ListXDSServers(context.Context, *pb.ListXDSServersRequest) (*pb.ListXDSServersResponse, error) {
	return &pb.ListXDSServersResponse{TrustDomain: "a.example", Region: "west", Servers: []*pb.XDSServer{{Address: "192.0.2.1:7444"}}}, nil
}

func TestSVIDTokenDeleteRefusesAnUnknownMachine(t *testing.T) {
	const mistyped = "abc/0123456789abcdef01234568"
	for args, want := range map[string]int{
		registeredMachine: exitOK,
		registeredMachine + strings.Repeat("0", 40): exitOK, // the whole ID of the key
		mistyped:              exitFailed,
		mistyped + " --force": exitOK,
	} {
		agent := &groupAgent{}
		_, errOut, code := runCLI(t, noStdin, strings.Fields("svid token delete --yes --socket "+serve(t, agent)+" "+args)...)
		if code != want || (len(agent.revoked) > 0) != (want == exitOK) {
			t.Errorf("%s: exit code %d, and revoked %q\n%s", args, code, agent.revoked, errOut)
		}
	}
}

// The replicas build the status listener of these gateways from the networks in the bootstrap.
func TestTheBootstrapsOfOtherGatewaysNameWhoReadsTheMetrics(t *testing.T) {
	socket := serve(t, gatewayRegion{})
	for args, want := range map[string]map[string]bool{
		"gateway bootstrap": {"10.1.2.3": true, "fd00::1": true, "192.0.2.1": true, "192.0.2.9": true, "192.0.2.2": false},
		"egress bootstrap":  {"10.1.2.3": true, "fd00::1": true, "192.0.2.1": true, "192.0.2.9": true, "192.0.2.2": false},
		"gateway bootstrap --metrics-from 198.51.100.0/24": {"198.51.100.7": true, "10.1.2.3": false},
		"egress bootstrap --metrics-from 198.51.100.0/24":  {"198.51.100.7": true, "10.1.2.3": false},
	} {
		out, errOut, code := runCLI(t, noStdin, append(strings.Fields(args), "--ip", "192.0.2.9", "--svid", t.TempDir(), "--socket", socket)...)
		var printed struct {
			Node struct {
				Metadata map[string]struct{ MetricsFrom []netip.Prefix }
			}
		}
		if err := yaml.Unmarshal([]byte(out), &printed); err != nil || code != exitOK {
			t.Fatalf("%s: %v\n%s", args, err, errOut)
		}
		metadata := printed.Node.Metadata
		readers := slices.Concat(metadata[eastwestxds.MetadataKey].MetricsFrom, metadata[egressxds.MetadataKey].MetricsFrom)
		for client, reads := range want {
			if slices.ContainsFunc(readers, func(n netip.Prefix) bool { return n.Contains(netip.MustParseAddr(client)) }) != reads {
				t.Errorf("%s: %s should get the metrics: %t; found %v", args, client, reads, readers)
			}
		}
	}
}

// Revoking one machine also closes the token, which stops an autoscaling group from growing.
func TestSVIDTokenDeleteSaysWhatOneMachineCosts(t *testing.T) {
	socket := serve(t, &groupAgent{})
	for args, want := range map[string]string{
		registeredMachine:                    "no new machine can redeem token abc",
		"abc/0123456789abcdef01234568 --yes": "check the ID and the key for a typo",
	} {
		if _, errOut, _ := runCLI(t, noStdin, strings.Fields("svid token delete --socket "+socket+" "+args)...); !strings.Contains(errOut, want) {
			t.Errorf("%s: expected %q, found %s", args, want, errOut)
		}
	}
}

func TestIngressBootstrapHidesMetricsFromPublicAddresses(t *testing.T) {
	out, errOut, code := runCLI(t, noStdin, "ingress", "bootstrap", "shop/edge", "--ip", "192.0.2.9", "--svid", t.TempDir(),
		"--socket", serve(t, &groupAgent{}))
	if code != exitOK {
		t.Fatal(errOut)
	}
	type network struct {
		Address netip.Addr `json:"address_prefix"`
		Bits    int        `json:"prefix_len"`
	}
	var printed struct {
		Static struct {
			Listeners []struct {
				Chains []struct {
					Match struct {
						Sources []network `json:"source_prefix_ranges"`
					} `json:"filter_chain_match"`
					Filters any
				} `json:"filter_chains"`
			}
		} `json:"static_resources"`
	}
	must.OK(t, yaml.Unmarshal([]byte(out), &printed))
	for client, want := range map[string]bool{"10.1.2.3": true, "fd00::1": true, "192.0.2.1": true, "192.0.2.2": false, "2001:db8::1": false} {
		has := func(n network) bool { return netip.PrefixFrom(n.Address, n.Bits).Contains(netip.MustParseAddr(client)) }
		var filters string // of the chain that Envoy chooses
		for _, chain := range printed.Static.Listeners[0].Chains {
			if slices.ContainsFunc(chain.Match.Sources, has) || len(chain.Match.Sources) == 0 && filters == "" {
				filters = string(must.Get(yaml.Marshal(chain.Filters)))
			}
		}
		if !strings.Contains(filters, "path: /ready") || strings.Contains(filters, "path: /stats/prometheus") != want {
			t.Errorf("%s should get readiness, and metrics: %t\n%s", client, want, filters)
		}
	}
}
