package kinds

import (
	"cmp"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
)

const (
	// APIVersion is the group and version of federator's own kinds, and of its CRDs.
	APIVersion = "federator.dev/v1alpha1"
	// GatewayGroup is the group of the Gateway API.
	GatewayGroup = "gateway.networking.k8s.io"
	// GatewayClass is the class of federator's Gateways.
	GatewayClass = "federator"
)

// Info is the part of a [Declaration] that does not depend on the Go type.
type Info struct {
	// Name is the value of "kind" in documents, such as "ExportRule".
	Name string
	// APIVersion is the value of "apiVersion". The default is [APIVersion].
	APIVersion string
	// OlderAPIVersions are also accepted. They have the same schema.
	OlderAPIVersions []string
	// Plural and Aliases are other names on the command line, in lower case.
	Plural  string
	Aliases []string

	// Namespaced objects are named NAMESPACE/NAME. Only the object called GlobalName, if that is
	// set, has no namespace.
	Namespaced bool
	GlobalName string
	// DottedNames allows every name that Kubernetes does. Otherwise it must be that of a service.
	DottedNames bool
	// PerCluster objects belong to one cluster of the region, and metadata.cluster names it.
	PerCluster bool

	// StoredAs is the kind of the replicated object that holds the spec. It is stored data, so it
	// must never change. The default is Name in lower case.
	StoredAs catalog.ObjectKind
	// Role is the lowest role that may write the kind. The default is admin. Every role may read it.
	Role catalog.Role
	// Protocol is the Raft protocol that every replica of every region must support before an object
	// is written. The first write raises the region to it. A new kind needs a new protocol, because older
	// replicas would ignore its objects. A later field has its protocol in a tag; see [kindindex.Fields]. Values, if set,
	// gives the protocol of later values of a field.
	Protocol int
	Values   kindindex.ValueGate
	// OnlyApplyChecks is true for a released kind whose Protocol the state machine does not know, and so must not check.
	OnlyApplyChecks bool
	// MaxSpec limits a spec, in bytes of JSON. The default is [catalog.MaxSpec].
	MaxSpec int

	// Kubernetes describes the resource, whose name is Plural. It is zero if the kind has none.
	Kubernetes Resource
	// Ingress says how ingress reads the kind. It is zero if no Gateway does.
	Ingress IngressUse
}

// Resource is the Kubernetes side of a kind.
type Resource struct {
	// Component lets the replicas read the resource.
	Component kindindex.Component
	// CopiedAs is the kind of the replicated objects to which package objectsync copies a cluster's objects. It is
	// stored data, and empty if that package copies nothing.
	CopiedAs catalog.ObjectKind
	// Only is true if the kind exists only in Kubernetes, so that no command knows it.
	Only bool
	// NoStatus is true if the resource has no status.
	NoStatus bool
	// Object is the Go type of a whole object. It is set for the kinds of the Gateway API.
	Object reflect.Type
}

// IngressUse says which parts of ingress read the objects of a kind.
type IngressUse int

// The uses of a kind. In each, the compiler also reads the objects that operators apply.
const (
	// IngressProvisions is for the kinds that decide which Gateways exist, and which Secrets they may use. The ingress
	// controller and the replicas watch them.
	IngressProvisions IngressUse = iota + 1
	// IngressRoutes is for the kinds that only the replicas watch.
	IngressRoutes
	// IngressMerges is for the policies that the compiler gets from package objectsync.
	IngressMerges
)

// Declaration describes a kind whose spec has the Go type T. The JSON encoding of T is what the
// client sends and the region stores. If *T has a method Limitations or Warnings, the loader
// warns of its result.
type Declaration[T any] struct {
	Info
	// Required lists the fields that a spec in a file must have.
	Required []string
	// Validate returns everything that is wrong with an object. It runs in the client and again in
	// the agent. An error with a method FieldPath() []string is reported at the line of that field.
	Validate func(name string, spec T) []error
	// Default, if set, fills in the values that a valid spec is stored with.
	Default func(*T)
	// Columns are shown by "federator get", after the name.
	Columns []Column[T]

	// Read and Print convert between T and the spec of a document. Set them only if that spec
	// differs from the JSON encoding of T.
	Read  func(*Document) T
	Print func(name string, spec T) any

	// Export, if set, changes a spec so that it has the same effect when it is applied later, and reports whether it did.
	// written is the time of the object's last write.
	Export func(spec *T, written time.Time) bool
	// HasEnded, if set, reports whether the phase in a document's status is final; see [Object.Ended].
	HasEnded func(phase string) bool
}

// Column is a column of the table that "federator get" prints.
type Column[T any] struct {
	Heading string
	Value   func(T) string
}

// Kind is a declared kind. Its methods accept specs as JSON.
type Kind struct {
	Info
	// Headings are those of the declared columns.
	Headings []string
	// Type is the Go type of the spec.
	Type  reflect.Type
	codec codec
}

// Declare returns the kind that d describes.
func Declare[T any](d Declaration[T]) *Kind {
	k := &Kind{Info: d.Info, Type: reflect.TypeFor[T](), codec: d}
	k.APIVersion = cmp.Or(k.APIVersion, APIVersion)
	k.StoredAs = cmp.Or(k.StoredAs, catalog.ObjectKind(strings.ToLower(k.Name)))
	k.Role = cmp.Or(k.Role, catalog.RoleAdmin)
	k.MaxSpec = cmp.Or(k.MaxSpec, catalog.MaxSpec)
	for _, column := range d.Columns {
		k.Headings = append(k.Headings, column.Heading)
	}
	return k
}

// OfGatewayAPI completes the description of a namespaced kind of that API. older are its versions before v1.
func (i Info) OfGatewayAPI(older ...string) Info {
	i.APIVersion = GatewayGroup + "/v1"
	for _, version := range older {
		i.OlderAPIVersions = append(i.OlderAPIVersions, GatewayGroup+"/"+version)
	}
	i.Namespaced = true
	i.DottedNames = true
	return i
}

// Group returns the API group.
func (k *Kind) Group() string { return groupOf(k.APIVersion) }

// Versions returns the API versions without their group, in order of preference.
func (k *Kind) Versions() (versions []string) {
	for _, apiVersion := range append([]string{k.APIVersion}, k.OlderAPIVersions...) {
		versions = append(versions, path.Base(apiVersion))
	}
	return versions
}

// Entries returns what package kindindex holds of the kind, by the names under which its objects are stored.
func (k *Kind) Entries() map[string]kindindex.Entry {
	entries := map[string]kindindex.Entry{}
	entry := kindindex.Entry{Kind: traffic.Kind(k.Name), Protocol: k.Protocol, Fields: kindindex.Fields{}, Values: k.Values}
	k.addLaterFields(entry.Fields, k.Type, "")
	if copied := entry; k.Kubernetes.CopiedAs != "" {
		copied.Protocol = max(k.Protocol, raftprotocol.Traffic) // which came with the copies
		entries[string(k.Kubernetes.CopiedAs)] = copied
	}
	if k.MaxSpec != catalog.MaxSpec {
		entry.MaxSpec = k.MaxSpec
	}
	entry.Ingress = k.Ingress != 0
	if k.OnlyApplyChecks {
		entry.Protocol = 0 // its later fields are still checked
	}
	if entry.Protocol != 0 || k.Values != nil || len(entry.Fields) > 0 {
		entries[string(k.StoredAs)] = entry
	}
	return entries
}

// addLaterFields adds the fields of a type, at any depth, whose tag has a higher protocol than the kind.
func (k *Kind) addLaterFields(fields kindindex.Fields, t reflect.Type, prefix string, outer ...reflect.Type) {
	if slices.Contains(outer, t) { // the type contains itself
		return
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Pointer:
		k.addLaterFields(fields, t.Elem(), prefix, outer...)
	case reflect.Slice, reflect.Map:
		k.addLaterFields(fields, t.Elem(), prefix+"*.", outer...)
	case reflect.Struct:
		for field := range t.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if field.Anonymous && name == "" {
				k.addLaterFields(fields, field.Type, prefix, outer...)
			} else if field.IsExported() && name != "-" {
				at := prefix + cmp.Or(name, field.Name)
				if protocol, _ := strconv.Atoi(field.Tag.Get("protocol")); protocol > k.Protocol {
					fields[at] = protocol
				}
				k.addLaterFields(fields, field.Type, at+".", outer...)
			}
		}
	}
}

// Check decodes a spec strictly and validates it. It returns the canonical JSON of the spec.
func (k *Kind) Check(name string, spec []byte) ([]byte, error) {
	if err := k.checkName(name); err != nil {
		return nil, err
	}
	return k.codec.check(name, spec)
}

// Row returns the cells of the declared columns.
func (k *Kind) Row(spec []byte) ([]string, error) { return k.codec.row(spec) }

// Ref returns how messages and the command line refer to an object, such as "exportrule/payments".
func (k *Kind) Ref(name string) string { return strings.ToLower(k.Name) + "/" + name }

// maxName is the longest name of an object, in bytes.
const maxName = 253

// checkName applies the rules that all kinds share.
func (k *Kind) checkName(name string) error {
	switch {
	case name == "" || len(name) > maxName || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' }):
		return fmt.Errorf("expected a name of 1 to %d ASCII characters without spaces, found %.100q", maxName, name)
	case k.DottedNames:
		namespace, name, _ := strings.Cut(name, "/")
		if !traffic.IsSubdomain(name) {
			return fmt.Errorf("expected NAMESPACE/NAME with a name of lower-case letters, digits, '-' and '.', found the name %.100q", name)
		}
		return catalog.ValidateLabel("namespace", namespace)
	case k.Namespaced && name != k.GlobalName:
		_, err := catalog.ParseServiceName(name)
		return err
	case strings.Contains(name, "/"):
		return fmt.Errorf("expected a name without '/', found %q: a %s has no namespace", name, k.Name)
	}
	return nil
}

// NamespaceOf returns the first part of NAMESPACE/NAME.
func NamespaceOf(name string) string {
	namespace, _, _ := strings.Cut(name, "/")
	return namespace
}
