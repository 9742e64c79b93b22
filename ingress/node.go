package ingress

import (
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds"
)

const (
	// ControllerName is the controller of federator's GatewayClasses, and ClassName the class that it installs.
	ControllerName = "federator.dev/gateway"
	ClassName      = kinds.GatewayClass

	// StatusPort is the default port for GET [ReadyPath] and Envoy's metrics.
	StatusPort = 27445
	// ReadyPath answers 200 once Envoy has its whole configuration, and until it drains.
	ReadyPath = "/ready"

	// MetadataKey names the [Node] in the metadata of a gateway's xDS node.
	MetadataKey = "federator.ingress"
)

// Node is what the Envoy of a Gateway tells a replica about itself. The Gateway's namespace is that of its identity.
type Node struct {
	// Gateway is the name of its Gateway. Its identity must have the [Account] of that name.
	Gateway string `json:"gateway"`
	// Listen are the addresses on which it listens, at most one of each family.
	Listen []netip.Addr `json:"listen"`
	// Address is where replicas reach it, and StatusPort the port of its status there.
	Address    netip.Addr `json:"address"`
	StatusPort uint16     `json:"statusPort"`
	// Advertise, if set, is the public address of a plain machine that differs from Address.
	Advertise netip.Addr `json:"advertise,omitzero"`
	// AdvertiseSecond, if set, is its public address of the other family.
	AdvertiseSecond netip.Addr `json:"advertiseSecond,omitzero"`
	// Secrets is the directory of the SDS files of its own identity.
	Secrets string `json:"secrets"`
	// Files is the directory on a plain machine that has NAMESPACE/NAME/tls.crt and tls.key for each [Certificate],
	// and NAMESPACE/NAME/ca.crt for each reference to a ConfigMap.
	Files string `json:"files,omitempty"`
	// SystemRoots is the file with the CA certificates of its operating system. The default is
	// /etc/ssl/certs/ca-certificates.crt.
	SystemRoots string `json:"systemRoots,omitempty"`
}

// ListenersAddress returns the address at which a replica can try its listeners. It is invalid if they have only
// addresses that may mean something else on another machine.
func (n *Node) ListenersAddress() netip.Addr {
	for _, candidate := range []netip.Addr{n.Address, n.Advertise, n.AdvertiseSecond} {
		includes := func(a netip.Addr) bool {
			return a == candidate || candidate == n.Address && a.IsUnspecified() && a.Is4() == candidate.Is4()
		}
		if slices.ContainsFunc(n.Listen, includes) {
			return candidate
		}
	}
	return netip.Addr{}
}

// SDSName is the name of the certificate in Envoy's configuration and in its metrics.
func (c Certificate) SDSName() string { return "keypair/" + c.Secret.String() }

// Fault says why a connected Envoy does not serve its Gateway as that was written.
type Fault struct {
	Gateway traffic.Name
	Cause   Cause
	// Message names the Envoy.
	Message string
}

// Cause is the kind of a [Fault].
type Cause int

// The causes.
const (
	// UnknownGateway means that the Gateway does not exist, or is not accepted.
	UnknownGateway Cause = iota
	// PortTaken means that a listener has the Envoy's status port.
	PortTaken
	// FilesUnusable means that the Envoy cannot load a certificate.
	FilesUnusable
)

// Envoy is one Envoy of a Gateway that is connected to a replica. It is never changed.
type Envoy struct {
	Gateway  traffic.Name
	Identity string
	Node     Node
	// Zone is the one in its bootstrap. It may be empty.
	Zone string
	// UnloadedSecrets are the names of the secrets that it has rejected, or has yet to accept.
	UnloadedSecrets []string
}
