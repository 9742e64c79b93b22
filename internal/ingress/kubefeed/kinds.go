package kubefeed

import (
	"bytes"
	"encoding/json"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/internal/ingress/compile"
	"github.com/federator/federator/internal/ingress/edgepolicy"
	"github.com/federator/federator/internal/policy/traffic"
)

// Kind is a kind of object that a [Feed] reads.
type Kind struct {
	Name     traffic.Kind
	Resource schema.GroupVersionResource
	// empty returns a new object of the Gateway API. It is nil for EdgePolicy.
	empty func() metav1.Object
}

func gatewayKind[T any, P interface {
	*T
	metav1.Object
}](name traffic.Kind, version, resource string) Kind {
	return Kind{
		Name:     name,
		Resource: schema.GroupVersionResource{Group: gateway.GroupName, Version: version, Resource: resource},
		empty:    func() metav1.Object { return P(new(T)) },
	}
}

// GatewayKinds returns the kinds that decide which Gateways exist, and which Secrets they may use.
func GatewayKinds() []Kind {
	own := traffic.OwnAPI()
	return []Kind{
		gatewayKind[gateway.GatewayClass](compile.GatewayClass, "v1", "gatewayclasses"),
		gatewayKind[gateway.Gateway](compile.Gateway, "v1", "gateways"),
		gatewayKind[gateway.ListenerSet](compile.ListenerSet, "v1", "listenersets"),
		// Releases before 1.5 lack v1, which has the same schema.
		gatewayKind[gateway.ReferenceGrant](traffic.ReferenceGrant, "v1beta1", "referencegrants"),
		{Name: edgepolicy.Kind, Resource: schema.GroupVersionResource{Group: own.Group, Version: own.Versions[0], Resource: edgepolicy.Plural}},
	}
}

// AllKinds also has the routes and the policy for their backends.
func AllKinds() []Kind {
	return append(GatewayKinds(),
		gatewayKind[gateway.HTTPRoute](traffic.HTTPRoute, "v1", "httproutes"),
		gatewayKind[gateway.GRPCRoute](traffic.GRPCRoute, "v1", "grpcroutes"),
		gatewayKind[gateway.TLSRoute](compile.TLSRoute, "v1", "tlsroutes"),
		gatewayKind[gateway.TCPRoute](compile.TCPRoute, "v1", "tcproutes"),
		gatewayKind[gateway.BackendTLSPolicy](compile.BackendTLSPolicy, "v1", "backendtlspolicies"))
}

// edgePolicy keeps the targets of a policy that cannot be read, so that their requests fail.
func edgePolicy(cluster string, object *unstructured.Unstructured) (*traffic.Object, []traffic.Name) {
	spec := &edgepolicy.Policy{}
	policy := &traffic.Object{
		Origin:    traffic.Origin{Kind: edgepolicy.Kind, Cluster: cluster, Namespace: object.GetNamespace(), Name: object.GetName()},
		CreatedAt: object.GetCreationTimestamp().UTC(),
		Spec:      spec,
	}
	data, _ := json.Marshal(object.Object["spec"]) // it was decoded from JSON
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(spec); err != nil {
		var readable struct{ TargetRefs []edgepolicy.TargetRef }
		_ = json.Unmarshal(data, &readable) // the API server enforces their schema
		*spec = edgepolicy.Policy{TargetRefs: readable.TargetRefs}
		policy.Invalid = "this release of federator cannot read the policy: " + err.Error()
	}
	var secrets []traffic.Name
	for _, name := range spec.Secrets() {
		secrets = append(secrets, traffic.Name{Namespace: policy.Namespace, Name: name})
	}
	return policy, secrets
}

// onlyKeySourcesDiffer reports whether two versions of an EdgePolicy are the same apart from their API keys.
func onlyKeySourcesDiffer(a, b *unstructured.Unstructured) bool {
	rest := func(policy *unstructured.Unstructured) map[string]any {
		spec, _, _ := unstructured.NestedMap(policy.Object, "spec") // a copy, or nil
		unstructured.RemoveNestedField(spec, "apiKeys", "sources")
		return spec
	}
	return reflect.DeepEqual(rest(a), rest(b))
}

// namedSecrets returns the Secrets that an object names, whether or not it may use them.
func namedSecrets(object metav1.Object) (names []traffic.Name) {
	var refs []gateway.SecretObjectReference
	switch o := object.(type) {
	case *gateway.Gateway:
		for _, l := range o.Spec.Listeners {
			refs = append(refs, certificates(l.TLS)...)
		}
		if tls := o.Spec.TLS; tls != nil && tls.Backend != nil && tls.Backend.ClientCertificateRef != nil {
			refs = append(refs, *tls.Backend.ClientCertificateRef)
		}
	case *gateway.ListenerSet:
		for _, l := range o.Spec.Listeners {
			refs = append(refs, certificates(l.TLS)...)
		}
	}
	for _, ref := range refs {
		name := traffic.Name{Namespace: object.GetNamespace(), Name: string(ref.Name)}
		if ref.Namespace != nil {
			name.Namespace = string(*ref.Namespace)
		}
		names = append(names, name)
	}
	return names
}

func certificates(tls *gateway.ListenerTLSConfig) []gateway.SecretObjectReference {
	if tls == nil {
		return nil
	}
	return tls.CertificateRefs
}
