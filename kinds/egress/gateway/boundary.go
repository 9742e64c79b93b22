package gateway

import (
	"fmt"
	"net/netip"
	"strings"
)

// A sidecar is no boundary, because a program can bypass it. The rules in this file leave a gateway as the only way out.

// NetworkPolicy returns one for the pods of a namespace. They may reach all pods, DNS, and some networks besides.
func NetworkPolicy(namespace string, inside []netip.Prefix) string {
	var blocks strings.Builder
	for _, network := range inside {
		fmt.Fprintf(&blocks, "        - ipBlock: {cidr: %q}\n", network)
	}
	return fmt.Sprintf(`apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: only-through-egress-gateways, namespace: %q}
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress:
    - to:
        - namespaceSelector: {}
%s`, namespace, &blocks)
}

// Firewall returns a table of nftables for a machine. Its programs may connect only to the machine itself and to some networks.
func Firewall(inside []netip.Prefix) string {
	var rules strings.Builder
	for _, network := range inside {
		family := "ip"
		if network.Addr().Is6() {
			family = "ip6"
		}
		fmt.Fprintf(&rules, "\t\t%s daddr %s accept\n", family, network)
	}
	// The hook comes after the redirection to a sidecar.
	return fmt.Sprintf(`table inet only_through_egress_gateways {
	chain output {
		type filter hook output priority filter;
		ct direction reply accept
		fib daddr type local accept
		meta l4proto ipv6-icmp accept
%s		reject
	}
}
`, &rules)
}
