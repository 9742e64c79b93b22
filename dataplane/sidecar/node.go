// Package sidecar has the values that sidecars and replicas agree on: the sidecar's user and ports, what it tells a replica
// about itself, and what a replica knows about the addresses that its program dials. It has no I/O.
package sidecar

import (
	"errors"
	"fmt"
	"net/netip"
	"path"

	"github.com/federator/federator/dataplane/clientcert"
)

const (
	// User runs Envoy and the process that renews its certificate. Its connections are not captured,
	// so no program may run as this user.
	User = 47443
	// ProgramPriority is the SO_PRIORITY of the sockets with which the sidecar connects to its own program.
	// Any other connection of [User] to the pod's own address is captured as an inbound one.
	ProgramPriority = 5

	// OutboundPort and InboundPort receive the captured connections.
	OutboundPort, InboundPort = 27441, 27442
	// StatusPort serves GET [ReadyPath] and Envoy's metrics. It is not captured.
	StatusPort = 27443
	// ProbePort answers the kubelet's probes on behalf of the program. It is not captured.
	ProbePort = 27444
	// ReadyPath answers 200 once Envoy has its listeners.
	ReadyPath = "/ready"

	// Protocol is the ALPN value by which a sidecar tells the mTLS of other sidecars from the program's own TLS.
	Protocol = "federator"
	// PlaintextLog names the gRPC access log in which a sidecar reports the plaintext connections that it accepts.
	PlaintextLog = "plaintext"
)

// MetadataKey names the [Node] in the metadata of a sidecar's xDS node.
const MetadataKey = "federator.sidecar"

// NoSystemRoots is the [Node.SystemRoots] of a machine that has no such file.
const NoSystemRoots = "none"

// Node is what a sidecar tells a replica about itself. Its namespace and service account are those of its identity.
type Node struct {
	// Pod is the name of its pod, or the host name of its machine.
	Pod string `json:"pod"`
	// Addresses are those of its pod, at most one of each family. Envoy listens on these families.
	Addresses []netip.Addr `json:"addresses"`
	// Secrets is the directory of Envoy's SDS files.
	Secrets string `json:"secrets"`
	// Release is the version of federator that wrote its bootstrap.
	Release string `json:"release"`
	// SystemRoots is the file with the roots of public servers, or [NoSystemRoots]. Empty means that of Envoy's image.
	SystemRoots string `json:"systemRoots,omitempty"`
	// ClientCertificates are the names of those that the directory Secrets has for external services.
	ClientCertificates []string `json:"clientCertificates,omitempty"`
	// Machine is nil in a pod.
	Machine *Machine `json:"machine,omitempty"`
}

// Validate reports the first problem.
func (n *Node) Validate() error {
	switch {
	case n.Pod == "" || len(n.Pod) > 253:
		return fmt.Errorf("pod %.80q: expected a name of 1 to 253 characters", n.Pod)
	case !path.IsAbs(n.Secrets) || len(n.Secrets) > 512:
		return fmt.Errorf("directory %.80q: expected an absolute path of at most 512 bytes", n.Secrets)
	case n.SystemRoots != "" && n.SystemRoots != NoSystemRoots && !path.IsAbs(n.SystemRoots) || len(n.SystemRoots) > 512:
		return fmt.Errorf("roots %.80q: expected an absolute path of at most 512 bytes", n.SystemRoots)
	case len(n.Release) > 128:
		return errors.New("expected a release of at most 128 characters")
	case len(n.Addresses) == 0 || len(n.Addresses) > 2 || len(n.Addresses) == 2 && n.Addresses[0].Is4() == n.Addresses[1].Is4():
		return fmt.Errorf("expected one address of IPv4, of IPv6 or of each, found %d addresses", len(n.Addresses))
	}
	for _, a := range n.Addresses {
		if !a.IsValid() || a.Zone() != "" || a.Is4In6() {
			return fmt.Errorf("address %.80q: expected a plain IP address", a)
		}
	}
	if err := clientcert.ValidateNames(n.ClientCertificates...); err != nil {
		return err
	}
	if n.Machine != nil {
		return n.Machine.validate()
	}
	return nil
}
