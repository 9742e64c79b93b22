package compile

import (
	"cmp"

	"k8s.io/apimachinery/pkg/types"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
)

// The kinds that a [Source] reads, beside HTTPRoute, GRPCRoute, ReferenceGrant, TrafficPolicy and TelemetryPolicy.
const (
	GatewayClass     traffic.Kind = "GatewayClass"
	Gateway                       = traffic.Gateway
	ListenerSet                   = traffic.ListenerSet
	TLSRoute                      = traffic.TLSRoute
	TCPRoute                      = traffic.TCPRoute
	BackendTLSPolicy traffic.Kind = "BackendTLSPolicy"
	EdgePolicy                    = edgepolicy.Kind
)

// Key identifies an object of a [Source]. A GatewayClass has no namespace.
type Key struct {
	Kind traffic.Kind
	traffic.Name
}

// String returns a name such as "httproute/shop/checkout".
func (k Key) String() string {
	if k.Namespace == "" {
		return k.Kind.StoredAs() + "/" + k.Name.Name
	}
	return k.Kind.StoredAs() + "/" + k.Name.String()
}

// Compare orders keys by namespace, name and kind.
func (k Key) Compare(other Key) int {
	return cmp.Or(k.Name.Compare(other.Name), cmp.Compare(k.Kind, other.Kind))
}

func keyOf[Namespace, Name ~string](kind traffic.Kind, namespace Namespace, name Name) Key {
	return Key{kind, traffic.Name{Namespace: string(namespace), Name: string(name)}}
}

// Secret is a Kubernetes Secret. It is never stored, logged or printed.
type Secret struct {
	Type string
	Data map[string][]byte
}

// Service is a Service of the cluster, or a federated service.
type Service struct {
	// Ports are its TCP ports.
	Ports []traffic.Port
	// ExternalName is true for a Service of that type, which cannot be a backend.
	ExternalName bool
	// grpcPorts are those that [Service.Declare] has found to carry gRPC.
	grpcPorts []uint16
}

// Deployment says what became of the Envoys of a Gateway.
type Deployment struct {
	// Addresses are IP addresses or host names.
	Addresses []string
	// Reason is empty if the Gateway is programmed. Otherwise it is the reason of that condition, such as
	// Pending, NoResources or AddressNotUsable.
	Reason  gateway.GatewayConditionReason
	Message string
}

// Status is what this controller has to say about one version of an object. The field of the object's kind is set.
// Conditions have their observedGeneration, but no lastTransitionTime. A Status is never changed.
type Status struct {
	UID        types.UID
	Generation int64

	// Class has no supportedFeatures.
	Class       *gateway.GatewayClassStatus
	Gateway     *gateway.GatewayStatus
	ListenerSet *gateway.ListenerSetStatus
	// Parents has the entries of a route for this controller's Gateways and ListenerSets.
	Parents []gateway.RouteParentStatus
	// Ancestors has the entries of a BackendTLSPolicy for this controller's Gateways.
	Ancestors []gateway.PolicyAncestorStatus
	// Targets has the verdicts on the references of an EdgePolicy, and on those of other policies to Gateways and their routes.
	Targets []traffic.Status
}
