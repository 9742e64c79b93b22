package ir

import (
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

const (
	Wildcard      = "*"
	ServerPrefix  = "server/"
	ForwardPrefix = "forward/"
)

// ReplicasCluster is the cluster in a bootstrap that leads to the replicas.
const ReplicasCluster = "federator"

// RemovalTimeout is how long a removal waits for a client to stop using what is removed. It includes the
// time for which the new routes may wait for their clusters.
const RemovalTimeout = 10 * time.Second

// MaxName limits the name of a resource, in bytes.
const MaxName = 512

func IsHostAddress(a netip.Addr) bool {
	return (a.IsGlobalUnicast() || a.IsLoopback()) && a.Zone() == "" && !a.Is4In6()
}

// IsHostPort reports whether Envoy accepts an address as the endpoint of a cluster.
func IsHostPort(address string) bool {
	host, written, err := net.SplitHostPort(address)
	if port, portErr := strconv.ParseUint(written, 10, 16); err != nil || portErr != nil || port == 0 || len(host) > 253 {
		return false
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return IsHostAddress(ip)
	}
	labels := strings.Split(strings.TrimSuffix(strings.ToLower(host), "."), ".")
	return !slices.ContainsFunc(labels, func(label string) bool { return catalog.ValidateLabel("", label) != nil })
}

func isGatewayIdentity(text string) bool {
	id, err := identity.ParseIDString(text)
	return err == nil && id.Kind == identity.Workload && id.Name == catalog.GatewayAccount
}

// MetadataKey names federator's entry in the metadata of a node or an endpoint.
const MetadataKey = "federator"

// HTTP2Suffix ends the name of a mirror's second cluster, which always uses HTTP/2. The other clusters use the protocol of
// the caller, but Envoy treats every copy as a request of HTTP/1.1, which a gRPC server refuses.
const HTTP2Suffix = "/http2"

const DigestLength = 16

// Digest is a short hash of a list of strings.
func Digest(list ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(list, "\n")))
	return hex.EncodeToString(sum[:DigestLength/2])
}

// WorkloadName returns ACCOUNT.NAMESPACE and the namespace of a workload's SPIFFE ID.
func WorkloadName(id string) (name, namespace string) {
	_, path, _ := strings.Cut(id, "/ns/")
	namespace, account, _ := strings.Cut(path, "/sa/")
	return account + "." + namespace, namespace
}

// CollectorSuffix follows the name of a service's cluster in that of its copy for spans. The service's
// own cluster would speak HTTP/1.1 to the collector.
const CollectorSuffix = "/collector"

// EndpointsName returns the cluster of a service whose endpoints a cluster has.
func (o *Config) EndpointsName(cluster string) string {
	cluster, _, _ = strings.Cut(cluster, IngressInfix)
	target, isCollector := strings.CutSuffix(cluster, CollectorSuffix)
	_, port, _ := strings.Cut(target, ":")
	if isCollector {
		if p, ok := o.RoutedPort(port, "tcp"); ok {
			return o.Cluster(p)
		}
	}
	return cluster
}
