package compile

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
)

// The kinds of the other inputs.
const (
	namespace     traffic.Kind = "Namespace"
	service       traffic.Kind = "Service"
	serviceImport traffic.Kind = "ServiceImport"
	deployment    traffic.Kind = "Deployment"
	// operatorPolicy is an operator's TrafficPolicy in the cluster's source. It also applies to the cluster's routes.
	operatorPolicy traffic.Kind = "OperatorTrafficPolicy"
	// operatorTelemetry is the same for a TelemetryPolicy, and the cluster's Gateways.
	operatorTelemetry traffic.Kind = "OperatorTelemetryPolicy"
)

// object is one version of an input. It is never changed.
type object struct {
	key        Key
	uid        types.UID
	generation int64
	created    time.Time
	// value points to the spec, or to what the setter of its kind has made.
	value any
	// targets are the objects to which it is attached.
	targets []Key
	unknown gatewayapi.UnknownFields
}

// PartlyRead is an object of the Gateway API that has unknown fields. [Source.Set] accepts it in place of the object.
type PartlyRead struct {
	metav1.Object
	Unknown gatewayapi.UnknownFields
}

// valueOf returns the value of an object, or nil for nil.
func valueOf[T any](o *object) *T {
	if o == nil {
		return nil
	}
	return o.value.(*T)
}

// byAge is the order in which the Gateway API resolves conflicts.
func byAge(a, b *object) int {
	return cmp.Or(a.created.Compare(b.created), a.key.Compare(b.key))
}

func isRoute(kind traffic.Kind) bool {
	return kind == traffic.HTTPRoute || kind == traffic.GRPCRoute || kind == TLSRoute || kind == TCPRoute
}

func (s *Source) newObject(from metav1.Object) *object {
	if partly, ok := from.(PartlyRead); ok {
		o := s.newObject(partly.Object)
		o.unknown = partly.Unknown
		if o.key.Kind == traffic.ReferenceGrant { // the field may narrow the grant
			o.value = &traffic.Grant{}
		}
		return o
	}
	o := &object{
		key:        keyOf("", from.GetNamespace(), from.GetName()),
		uid:        from.GetUID(),
		generation: from.GetGeneration(),
		created:    from.GetCreationTimestamp().UTC(),
	}
	switch from := from.(type) {
	case *gateway.GatewayClass:
		o.key.Kind, o.value = GatewayClass, &from.Spec
	case *gateway.Gateway:
		o.key.Kind, o.value = Gateway, &from.Spec
	case *gateway.HTTPRoute:
		o.key.Kind, o.value = traffic.HTTPRoute, &from.Spec
	case *gateway.GRPCRoute:
		o.key.Kind, o.value = traffic.GRPCRoute, &from.Spec
	case *storedRoute:
		o.key.Kind, o.value = from.kind, &from.route
	case *gateway.TLSRoute:
		o.key.Kind, o.value = TLSRoute, &from.Spec
	case *gateway.TCPRoute:
		o.key.Kind, o.value = TCPRoute, &from.Spec
	case *gateway.ListenerSet:
		o.key.Kind, o.value = ListenerSet, &from.Spec
		ref := from.Spec.ParentRef
		if valueOr(ref.Group, gateway.GroupName) == gateway.GroupName && valueOr(ref.Kind, "Gateway") == "Gateway" {
			o.targets = []Key{keyOf(Gateway, valueOr(ref.Namespace, gateway.Namespace(from.Namespace)), ref.Name)}
		}
	case *gateway.ReferenceGrant:
		// An invalid entry of a grant matches no reference, so its errors do not matter.
		o.key.Kind, o.value = traffic.ReferenceGrant, new(gatewayapi.GrantWithGateways(&from.Spec).Grant)
		o.targets = []Key{keyOf(namespace, "", from.Namespace)}
	case *gateway.BackendTLSPolicy:
		o.key.Kind, o.value = BackendTLSPolicy, &from.Spec
		for _, ref := range from.Spec.TargetRefs {
			if target, ok := s.targetService(from.Namespace, ref); ok && !slices.Contains(o.targets, target) {
				o.targets = append(o.targets, target)
			}
		}
	default:
		panic(fmt.Sprintf("compile: %T is not an object of the Gateway API", from))
	}
	o.unknown = gatewayapi.Unimplemented(o.value)
	return o
}

func newPolicy(kind traffic.Kind, policy *traffic.Object) *object {
	o := &object{key: keyOf(kind, policy.Namespace, policy.Name), created: policy.CreatedAt, value: policy}
	if spec, ok := policy.Spec.(*edgepolicy.Policy); ok && spec != nil {
		for _, ref := range spec.TargetRefs {
			o.targets = append(o.targets, keyOf(traffic.Kind(ref.Kind), policy.Namespace, ref.Name))
		}
	}
	if policy.Policy != nil {
		for _, ref := range policy.Policy.TargetRefs {
			if isRoute(traffic.Kind(ref.Kind)) {
				o.targets = append(o.targets, keyOf(traffic.Kind(ref.Kind), policy.Namespace, ref.Name))
			}
		}
	}
	if policy.Telemetry.TargetsGateways() && policy.Invalid == "" {
		for _, ref := range policy.Telemetry.TargetRefs {
			o.targets = append(o.targets, keyOf(Gateway, policy.Namespace, ref.Name))
		}
	}
	return o
}

// backendKey returns the key of a Service or a ServiceImport. An operator's backends are all federated services.
func (s *Source) backendKey(name traffic.Name, isImport bool) Key {
	if isImport || s.onMachines() {
		return Key{serviceImport, name}
	}
	return Key{service, name}
}

func (s *Source) targetService(namespace string, ref gateway.LocalPolicyTargetReferenceWithSectionName) (Key, bool) {
	isImport, ok := gatewayapi.TargetService(ref.LocalPolicyTargetReference)
	return s.backendKey(traffic.Name{Namespace: namespace, Name: string(ref.Name)}, isImport), ok
}
