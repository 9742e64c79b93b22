package main

import (
	"strings"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"
)

// "egress bootstrap" prints an Envoy bootstrap and the commands that set the gateway up, or rejects an invalid flag. Unless a
// case sets --ip, the gateway's address is 192.0.2.9.
func TestEgressBootstrap(t *testing.T) {
	socket, dir := serve(t, gatewayRegion{}), t.TempDir()
	for _, c := range []struct {
		flags string
		code  int
		want  string
	}{
		{flags: "--source-ip 203.0.113.7", code: exitOK, want: "source: 203.0.113.7"},
		{flags: "--service edge/exit", code: exitOK, want: "svid issue edge/exit"},
		{
			code: exitOK,
			want: "--service federator-system/federator-egress --ip 192.0.2.9 --port tunnel=7441 --check http:7442/ready -- envoy",
		},
		{
			code: exitOK,
			want: "svid token create federator-system/federator-egress --service federator-system/federator-egress --cidr 192.0.2.9/32",
		},
		{flags: "--service exit", code: exitUsage, want: "--service"},
		{flags: "--ip 0.0.0.0", code: exitUsage, want: "at which sidecars reach the gateway"},
		{flags: "--source-ip 0.0.0.0", code: exitUsage, want: "source address"},
	} {
		args := withDefaults(strings.Fields("egress bootstrap "+c.flags), "--socket", socket, "--ip", "192.0.2.9", "--svid", dir)
		if out, errOut, code := runCLI(t, noStdin, args...); code != c.code || !strings.Contains(out+errOut, c.want) {
			t.Errorf("%q: expected exit code %d and %q, found %d:\n%s%s", c.flags, c.code, c.want, code, out, errOut)
		}
	}
}

// The namespace 123 must stay a string in YAML. The policy allows the cluster's pods and the two networks of --inside, where a single
// address becomes a /128.
func TestEgressFirewallPrintsANetworkPolicy(t *testing.T) {
	out, errOut, _ := runCLI(t, noStdin, strings.Fields("egress firewall --namespace 123 --inside 10.0.0.0/8,fd00::1")...)
	var policy networkingv1.NetworkPolicy
	if err := yaml.UnmarshalStrict([]byte(out), &policy); err != nil || len(policy.Spec.Egress) != 1 {
		t.Fatalf("want a NetworkPolicy with one egress rule, got %v:\n%s%s", err, out, errOut)
	}
	if got := policy.Namespace; got != "123" {
		t.Errorf("namespace: got %q, want 123", got)
	}
	if to := policy.Spec.Egress[0].To; len(to) != 3 || to[2].IPBlock.CIDR != "fd00::1/128" {
		t.Errorf("expected three destinations, the last fd00::1/128, found:\n%s", out)
	}
}
