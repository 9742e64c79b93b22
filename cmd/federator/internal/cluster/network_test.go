package cluster

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"

	"github.com/federator/federator/deploy"
	"github.com/federator/federator/install"
	"github.com/federator/federator/mesh/inject"
)

// parsed returns the values of the pod flags on a command line, and which flags it has.
func parsed(t *testing.T, line string) (v deploy.Values, passed func(string) bool) {
	t.Helper()
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.StringVar(&v.Network, "network", "", "")
	podFlags(f, &v)
	if err := f.Parse(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
	return v, f.Changed
}

// networkSettings are the fields of [deploy.Values] that depend on the network.
type networkSettings struct {
	Network, Expose string
	GatewayReplicas int
	NoGateway       bool
	GatewayImage    string
}

func networkValues(v deploy.Values) networkSettings {
	return networkSettings{v.Network, v.Expose, v.GatewayReplicas, v.NoGateway, v.GatewayImage}
}

// Other networks cannot reach pod addresses. So a cluster that gets its first network moves from "pod" to a load balancer, unless
// --expose is passed. All other installed settings stay.
func TestInstallKeepsTheNetworkAndExposesTheReplicas(t *testing.T) {
	networked := install.Facts{Installed: true, Expose: "pod", Network: "aws", GatewayReplicas: 3, GatewayImage: "envoy:1"}
	for _, test := range []struct {
		installed install.Facts
		line      string
		want      networkSettings
	}{
		{installed: install.Facts{}, line: "--network aws", want: networkSettings{Network: "aws", Expose: "shared-loadbalancer"}},
		{installed: install.Facts{}, line: "--network aws --expose pod", want: networkSettings{Network: "aws", Expose: "pod"}},
		{
			installed: install.Facts{Installed: true, Expose: "pod"},
			line:      "--network default",
			want:      networkSettings{Network: "default", Expose: "shared-loadbalancer"},
		},
		{
			installed: install.Facts{Installed: true, Expose: "hostport"},
			line:      "--network default",
			want:      networkSettings{Network: "default", Expose: "hostport"},
		},
		{installed: networked, want: networkSettings{Network: "aws", Expose: "pod", GatewayReplicas: 3, GatewayImage: "envoy:1"}},
		{
			installed: install.Facts{Installed: true, Expose: "pod", Network: "aws", GatewayImage: "envoyproxy/envoy:distroless-v1.40.0"},
			want:      networkSettings{Network: "aws", Expose: "pod", GatewayImage: inject.DefaultEnvoyImage},
		},
		{
			installed: networked,
			line:      "--gateway-replicas 0",
			want:      networkSettings{Network: "aws", Expose: "pod", NoGateway: true},
		},
		{
			installed: install.Facts{Installed: true, Expose: "hostport", Network: "aws", NoGateway: true},
			line:      "--network aws",
			want:      networkSettings{Network: "aws", Expose: "hostport", NoGateway: true},
		},
	} {
		v, passed := parsed(t, test.line)
		if diff := cmp.Diff(test.want, networkValues(withInstalledDefaults(v, &test.installed, passed))); diff != "" {
			t.Errorf("%q over the network %q (-want +got):\n%s", test.line, test.installed.Network, diff)
		}
	}
}

// The member is the cluster of --to. Its number of gateways is not copied, and --network implies a load balancer.
func TestJoinTakesItsDefaultsFromTheMember(t *testing.T) {
	member := &install.Facts{Expose: "hostport", Network: "aws", GatewayReplicas: 3, GatewayImage: "envoy:1"}
	for line, want := range map[string]networkSettings{
		"":                     {Network: "aws", Expose: "hostport", GatewayImage: "envoy:1"},
		"--gateway-replicas 0": {Network: "aws", Expose: "hostport", NoGateway: true},
		"--network gcp":        {Network: "gcp", Expose: "shared-loadbalancer", GatewayImage: "envoy:1"},
	} {
		v, passed := parsed(t, line)
		if diff := cmp.Diff(want, networkValues(withDefaultsOfMember(v, member, passed))); diff != "" {
			t.Errorf("%q (-want +got):\n%s", line, diff)
		}
	}
}
