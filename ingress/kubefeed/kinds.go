package kubefeed

import (
	"encoding/json"
	"reflect"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/kinds"
)

// Kind is a kind of object that a [Feed] reads.
type Kind struct {
	Name     traffic.Kind
	Resource schema.GroupVersionResource
	// object is the type of an object of the Gateway API. It is nil for federator's own policy.
	object reflect.Type
}

// GatewayKinds returns the kinds that decide which Gateways exist, and which Secrets they may use.
func GatewayKinds() []Kind { return kindsOf(kinds.IngressProvisions) }

// AllKinds also has the routes and the policy for their backends.
func AllKinds() []Kind { return append(GatewayKinds(), kindsOf(kinds.IngressRoutes)...) }

// kindsOf returns the kinds of a use, with the policies after their targets.
func kindsOf(use kinds.IngressUse) []Kind {
	var targets, policies []Kind
	for _, k := range compile.Kinds().Where(func(k *kinds.Kind) bool { return k.Ingress == use }) {
		resource := schema.GroupVersionResource{Group: k.Group(), Version: k.Versions()[0], Resource: k.Plural}
		kind := Kind{traffic.Kind(k.Name), resource, k.Kubernetes.Object}
		if kind.Name == traffic.ReferenceGrant {
			kind.Resource.Version = "v1beta1" // releases before 1.5 lack v1, which has the same schema
		}
		if strings.HasSuffix(k.Name, "Policy") {
			policies = append(policies, kind)
		} else {
			targets = append(targets, kind)
		}
	}
	return append(targets, policies...)
}

// read converts an object of the Gateway API, with as much of its spec as this release knows.
func (k Kind) read(object *unstructured.Unstructured) (metav1.Object, gatewayapi.UnknownFields) {
	value := reflect.New(k.object)
	typed := value.Interface().(metav1.Object)
	typed.SetNamespace(object.GetNamespace())
	typed.SetName(object.GetName())
	typed.SetUID(object.GetUID())
	typed.SetGeneration(object.GetGeneration())
	typed.SetCreationTimestamp(object.GetCreationTimestamp())
	return typed, gatewayapi.Decode(object.Object["spec"], value.Elem().FieldByName("Spec").Addr().Interface())
}

// readPolicy also returns the Secrets that the policy names.
func readPolicy(cluster string, object *unstructured.Unstructured) (policy *traffic.Object, secrets []traffic.Name) {
	data, _ := json.Marshal(object.Object["spec"]) // it was decoded from JSON
	origin := traffic.Origin{Kind: edgepolicy.Kind, Cluster: cluster, Namespace: object.GetNamespace(), Name: object.GetName()}
	policy = edgepolicy.Decode(origin, data)
	policy.CreatedAt = object.GetCreationTimestamp().UTC()
	for _, name := range policy.Spec.(*edgepolicy.Policy).Secrets() {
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
