package compile

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
)

// nameLabel is on every namespace. It is the only label of those on plain machines.
const nameLabel = "kubernetes.io/metadata.name"

// permits reports whether an object may refer to one in a namespace.
func (r reader) permits(from Key, toNamespace string, to traffic.GrantTo) bool {
	return from.Namespace == toNamespace || slices.ContainsFunc(r.attachedTo(keyOf(namespace, "", toNamespace), traffic.ReferenceGrant),
		func(o *object) bool {
			return valueOf[traffic.Grant](o).Permits(traffic.GrantFrom{Kind: from.Kind, Namespace: from.Namespace}, to)
		})
}

func notPermitted(from Key, kind traffic.Kind, to traffic.Name) problem {
	return problemf(traffic.RefNotPermitted, "%s %s is in another namespace; add a ReferenceGrant there from kind %s in namespace %s",
		kind, to, from.Kind, from.Namespace)
}

// namespaceRule says from which namespaces objects may attach to one of the namespace own.
type namespaceRule struct {
	own      string
	from     gateway.FromNamespaces
	selector *metav1.LabelSelector
}

func (r reader) admits(rule namespaceRule, name string) bool {
	switch rule.from {
	case gateway.NamespacesFromAll:
		return true
	case gateway.NamespacesFromSame:
		return name == rule.own
	case gateway.NamespacesFromSelector:
		selector, err := metav1.LabelSelectorAsSelector(rule.selector)
		own := valueOr(read[map[string]string](r, keyOf(namespace, "", name)), nil)
		return err == nil && selector.Matches(labels.Merge(own, labels.Set{nameLabel: name}))
	}
	return false
}

// certificate resolves a reference to a key pair. invalid is the reason unless it only lacks a grant.
func (r reader) certificate(from Key, ref gateway.SecretObjectReference, invalid traffic.Reason) (ingress.Certificate, problem) {
	key := keyOf(traffic.Kind(valueOr(ref.Kind, "Secret")), valueOr(ref.Namespace, gateway.Namespace(from.Namespace)), ref.Name)
	certificate := ingress.Certificate{Secret: key.Name, InFiles: r.onMachines()}
	switch {
	case key.Kind != traffic.Secret || valueOr(ref.Group, "") != "" || !isObjectName(key.Name):
		return certificate, problemf(invalid, `certificate %.300q must be a Secret of group ""`, key.Name)
	case !r.permits(from, key.Namespace, traffic.GrantTo{Kind: traffic.Secret, Name: key.Name.Name}):
		return certificate, notPermitted(from, traffic.Secret, key.Name)
	case r.onMachines():
		return certificate, problem{}
	}
	r.dependOn(result, key)
	if why := valueOf[secret](r.objects[key]).whyNoKeyPair(); why != "" {
		return certificate, problemf(invalid, "Secret %s cannot be used: %s", key.Name, why)
	}
	return certificate, problem{}
}

// isObjectName reports whether a reference can name an object, and so is safe as a path on a plain machine.
func isObjectName(name traffic.Name) bool {
	return traffic.IsLabel(name.Namespace) && traffic.IsSubdomain(name.Name)
}

// authorities are the CA certificates of some references.
type authorities struct {
	pem  string
	file traffic.Name
	// problem is that of the first invalid reference.
	problem problem
}

func (a *authorities) found() bool { return a.pem != "" || a.file != traffic.Name{} }

// authorities resolves references to ConfigMaps. wrongKind is the reason for a reference to anything else.
func (r reader) authorities(from Key, refs []gateway.ObjectReference, wrongKind traffic.Reason) (a authorities) {
	const invalid = gateway.ListenerReasonInvalidCACertificateRef
	for _, ref := range refs {
		key := keyOf(traffic.Kind(ref.Kind), valueOr(ref.Namespace, gateway.Namespace(from.Namespace)), ref.Name)
		switch {
		case key.Kind != traffic.ConfigMap || ref.Group != "" || !isObjectName(key.Name):
			a.problem.or(problemf(wrongKind, `CA certificate %.300q must be a ConfigMap of group ""`, key.Name))
		case !r.permits(from, key.Namespace, traffic.GrantTo{Kind: traffic.ConfigMap, Name: key.Name.Name}):
			a.problem.or(notPermitted(from, traffic.ConfigMap, key.Name))
		case r.onMachines() && a.found():
			a.problem.or(problemf(invalid, "a gateway on a plain machine reads one CA file; put all certificates into that of %s", a.file))
		case r.onMachines():
			a.file = key.Name
		case read[string](r, key) == nil:
			a.problem.or(problemf(invalid, "ConfigMap %s does not exist, or lacks the key ca.crt", key.Name))
		default:
			bundle, err := parseAuthorities(*read[string](r, key))
			if err != nil {
				a.problem.or(problemf(invalid, "ConfigMap %s cannot be used: %v", key.Name, err))
			}
			a.pem += bundle
		}
	}
	return a
}

// service returns a Service or a federated service, or nil.
func (r reader) service(key Key) *Service {
	if key.Kind == service {
		return read[Service](r, key)
	}
	r.dependOn(itself, key)
	return r.store.imported(key.Name)
}

func missingService(key Key) string {
	if key.Kind == service {
		return "there is no Service " + key.Name.String()
	}
	return "no cluster exports service " + key.Name.String()
}

// resolveBackend fills in a backend of a route, and says why it cannot be used.
func (r reader) resolveBackend(route Key, b *traffic.Backend) problem {
	if b.OtherKind != "" {
		return problemf(traffic.InvalidKind, "backend %s is of kind %q; only a Service or a ServiceImport can be a backend", b.Service, b.OtherKind)
	}
	if !r.permits(route, b.Service.Namespace, traffic.GrantTo{Import: b.Import, Name: b.Service.Name}) {
		return notPermitted(route, "backend", b.Service)
	}
	key := r.backendKey(b.Service, b.Import)
	b.Import = key.Kind == serviceImport
	found := r.service(key)
	switch {
	case found == nil:
		return problemf(traffic.BackendNotFound, "%s", missingService(key))
	case found.ExternalName:
		return problemf(traffic.BackendNotFound, "Service %s is of type ExternalName, which a gateway does not follow", b.Service)
	case b.Port == 0 && len(found.Ports) != 1:
		return problemf(traffic.BackendNotFound, "backend %s has %d TCP ports; set the port of the backendRef", b.Service, len(found.Ports))
	case b.Port == 0:
		b.Port = found.Ports[0].Number
	case !slices.ContainsFunc(found.Ports, func(p traffic.Port) bool { return p.Number == b.Port }):
		return problemf(traffic.BackendNotFound, "backend %s has no TCP port %d", b.Service, b.Port)
	}
	return problem{}
}
