// Package tunnel defines the requests that east-west gateways accept, and is the client with which
// replicas probe them. replica/xdsserver configures Envoy to make and to accept the same requests.
//
// A gateway tunnels each connection to one of its lanes as an HTTP/2 CONNECT request to the tunnel
// port of a remote gateway. The [Authority] names a port of a set, and [SlotHeader] the endpoints.
//
// A replica connects to the probe port of a gateway in its own network, with its own certificate:
//
//	GET /ready                                      200 if the gateway is ready, 503 if it is draining
//	CONNECT PathAuthority, with RegionHeader        200 if the gateways of that region answer
//	CONNECT Authority, RegionHeader and SlotHeader  200 and a connection to an endpoint in that region
package tunnel

import (
	"fmt"

	"github.com/federator/federator/catalog"
)

// The parts of a request.
const (
	// SlotHeader holds a [catalog.Endpoint.Slot], in decimal, or AnySlot, which lets the remote gateway choose.
	SlotHeader, AnySlot = "federator-slot", "any"
	// ReceivedHeader holds the number of bytes that the caller had sent when its tunnel was opened. It may be missing.
	ReceivedHeader = "federator-received"
	// RegionHeader tells a local gateway to which region it should pass a probe.
	RegionHeader = "federator-region"
	// PathAuthority is answered by the remote gateway itself.
	PathAuthority = "path.federator:1"
	// ReadyPath is served on the probe port and on the status port.
	ReadyPath = "/ready"
)

// Authority returns the target of a tunnel to a TCP port of a set.
func Authority(set catalog.SetKey, port uint16) string {
	return fmt.Sprintf("%s.%s.%s.export:%d", set.Service.Name, set.Service.Namespace, set.Cluster, port)
}
