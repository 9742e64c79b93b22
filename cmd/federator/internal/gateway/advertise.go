package gateway

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/ingress"
)

// advertise sets an ingress Envoy's public addresses from --advertise. IPv4 is first.
func advertise(node *ingress.Node, flagValue string) error {
	if flagValue == "" {
		return nil
	}
	list := strings.Split(flagValue, ",")
	if len(list) > 2 {
		return usage.Errorf("--advertise: expected one address, or one of IPv4 and one of IPv6; found %d", len(list))
	}
	addresses := make([]netip.Addr, len(list))
	for i, text := range list {
		address, err := parseIP("advertise", strings.TrimSpace(text))
		if err != nil {
			return err
		}
		addresses[i] = address
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	node.Advertise = addresses[0]
	if len(addresses) == 2 {
		node.AdvertiseSecond = addresses[1]
	}
	return nil
}

// unservedAddresses returns warnings about the published addresses at which a node does not listen. A load balancer or
// NAT in front of it may still serve them.
func unservedAddresses(node *ingress.Node) (warnings []string) {
	if !node.Advertise.IsValid() && !node.ListenersAddress().IsValid() { // no listen address covers --ip
		return []string{"warning: public DNS would answer with --ip, on which Envoy does not listen; pass the public address with --advertise"}
	}
	for _, public := range []netip.Addr{node.Advertise, node.AdvertiseSecond} {
		if public.IsValid() && !slices.ContainsFunc(node.Listen, func(a netip.Addr) bool { return a.Is4() == public.Is4() }) {
			warnings = append(warnings, "warning: Envoy listens on no address of the family of "+public.String()+
				"; unless a load balancer translates it, pass --listen 0.0.0.0,::")
		}
	}
	return warnings
}
