package explain

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/peering/rpc"
)

func splitDestination(written string) (host string, port uint16, err error) {
	host, text, _ := net.SplitHostPort(written) // after an error, there is no number
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil || number == 0 {
		return "", 0, apierror.Invalid("expected a destination such as 10.96.3.4:80, [fd00::1]:80 or cart.shop:80, found %.100q", written)
	}
	return host, uint16(number), nil
}

// dialled returns the address that the pod's program connects to when it is given HOST:PORT.
func (c *podCall) dialled(written string) (netip.AddrPort, error) {
	host, port, err := splitDestination(written)
	if err != nil {
		return netip.AddrPort{}, err
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return netip.AddrPortFrom(ip.Unmap().WithZone(""), port), nil
	}
	if c.namesExternalHost(host, port) {
		return netip.AddrPort{}, nil
	}
	name, clusterset, ok := serviceOfHost(host, c.from.Namespace, c.explainer.Zone)
	if !ok {
		return netip.AddrPort{}, apierror.Invalid("%.100q is not the DNS name of a Service; pass the IP address that it resolves to", host)
	}
	candidates := c.directory.Nearby(name.Namespace, sidecar.MaxNearby)
	kind := "cluster IP"
	if clusterset {
		candidates = c.clustersetAddresses(name, port)
		kind = "clusterset IP"
	}
	for _, at := range candidates {
		if at.Port() != port {
			continue
		}
		if d := c.directory.Destination(at, c.from.Namespace); d.Service == name && (d.Kind == sidecar.FederatedService) == clusterset {
			return at, nil
		}
	}
	message := fmt.Sprintf("%.100s is not a Service with a %s and TCP port %d in cluster %s; for a host outside the cluster "+
		"or a headless Service, pass the IP address that the name resolves to", host, kind, port, c.explainer.Self.Cluster)
	return netip.AddrPort{}, rpc.Error(codes.NotFound, "NOT_FOUND", message)
}

func (c *podCall) clustersetAddresses(name catalog.ServiceName, port uint16) (addresses []netip.AddrPort) {
	if c.explainer.VIPs == nil {
		return nil
	}
	for _, ip := range c.explainer.VIPs(name) {
		addresses = append(addresses, netip.AddrPortFrom(ip, port))
	}
	return addresses
}

// serviceOfHost reads NAME[.NAMESPACE[.svc[.DOMAIN]]] as a pod in a namespace does. Every domain other than the
// federation's zone is taken to be that of the cluster.
func serviceOfHost(host, namespace, zone string) (name catalog.ServiceName, clusterset, ok bool) {
	labels := strings.SplitN(strings.ToLower(strings.TrimSuffix(host, ".")), ".", 4)
	defaults := []string{"", namespace, "svc", ""}
	labels = slices.Concat(labels, defaults[len(labels):])
	name = catalog.ServiceName{Namespace: labels[1], Name: labels[0]}
	return name, labels[3] == strings.TrimSuffix(zone, "."), labels[2] == "svc" && name.Validate() == nil
}
