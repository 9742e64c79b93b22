package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/federator/federator/deploy"
	"github.com/federator/federator/kube/link"
)

// parsed returns the values of the pod flags on a command line, and which flags it has.
func parsed(t *testing.T, line string) (v deploy.Values, given func(string) bool) {
	t.Helper()
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.StringVar(&v.Network, "network", "", "")
	podFlags(f, &v)
	if err := f.Parse(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
	return v, f.Changed
}

func networkValues(v deploy.Values) string {
	return fmt.Sprintf("%s/%s/%d/%t/%s", v.Network, v.Expose, v.GatewayReplicas, v.NoGateway, v.GatewayImage)
}

func TestInstallKeepsTheNetworkAndExposesTheReplicas(t *testing.T) {
	networked := link.Facts{Installed: true, Expose: "pod", Network: "aws", GatewayReplicas: 3, GatewayImage: "envoy:1"}
	for _, test := range []struct {
		is         link.Facts
		line, want string
	}{
		{link.Facts{}, "--network aws", "aws/shared-loadbalancer/0/false/"},
		{link.Facts{}, "--network aws --expose pod", "aws/pod/0/false/"},
		{link.Facts{Installed: true, Expose: "pod"}, "--network default", "default/shared-loadbalancer/0/false/"},
		{link.Facts{Installed: true, Expose: "hostport"}, "--network default", "default/hostport/0/false/"},
		{networked, "", "aws/pod/3/false/envoy:1"},
		{networked, "--gateway-replicas 0", "aws/pod/0/true/"},
		{link.Facts{Installed: true, Expose: "hostport", Network: "aws", NoGateway: true}, "--network aws", "aws/hostport/0/true/"},
	} {
		v, given := parsed(t, test.line)
		if got := networkValues(withInstalledDefaults(v, &test.is, given)); got != test.want {
			t.Errorf("%q over the network %q: got %s, want %s", test.line, test.is.Network, got, test.want)
		}
	}
}

func TestJoinTakesItsDefaultsFromTheMember(t *testing.T) {
	member := &link.Facts{Expose: "hostport", Network: "aws", GatewayReplicas: 3, GatewayImage: "envoy:1"}
	for line, want := range map[string]string{
		"":                     "aws/hostport/0/false/envoy:1",
		"--gateway-replicas 0": "aws/hostport/0/true/",
		"--network gcp":        "gcp/shared-loadbalancer/0/false/envoy:1",
	} {
		v, given := parsed(t, line)
		if got := networkValues(withDefaultsOfMember(v, member, given)); got != want {
			t.Errorf("%q: got %s, want %s", line, got, want)
		}
	}
}
