package traffic

import (
	"slices"
	"strings"
	"time"
)

// Protocol is the Raft protocol that came with routes, traffic policies and access policies.
const Protocol = 9

// IngressProtocol is the Raft protocol that came with Gateways, their routes and their policies.
const IngressProtocol = 13

// Category says what the objects of a kind do.
type Category int

// The categories of kinds.
const (
	// CategoryPolicy changes how the requests to its targets are handled.
	CategoryPolicy Category = iota + 1
	// CategoryRoute chooses the backends of its parents.
	CategoryRoute
	// CategoryGrant permits references to a namespace. Its objects have no status.
	CategoryGrant
)

// The roles that may write a kind. They are values of catalog.Role.
const (
	RoleOperator = "operator"
	RoleAdmin    = "admin"
)

// API is a Kubernetes API group. The first version is preferred, and all have the same schema.
type API struct {
	Group    string
	Versions []string
}

// OwnAPI returns the API of federator's own kinds.
func OwnAPI() API { return API{"federator.dev", []string{"v1alpha1"}} }

// GatewayAPI returns the Kubernetes Gateway API.
func GatewayAPI() API { return API{"gateway.networking.k8s.io", []string{"v1", "v1beta1"}} }

// KindInfo is the part of a [Declaration] that does not depend on the Go type.
type KindInfo struct {
	Kind     Kind
	Category Category
	// API and Plural name the Kubernetes resource. Plural and Aliases are also names on the command line.
	API     API
	Plural  string
	Aliases []string
	// Role is the lowest role that may write the kind.
	Role string
	// Protocol is the Raft protocol that every replica must support before an object is written. A new
	// kind needs a new protocol, because older replicas would ignore its objects.
	Protocol int
	// Required lists the fields that a spec in a file must have.
	Required []string
	// ShadowedAdvice, if set, is what "federator check" advises when a part of an object has no effect.
	ShadowedAdvice string
}

// Declaration describes a kind of route or policy whose spec has the Go type T. The commands, the
// protocol gate, the catalog, Kubernetes sync and the checks all read it. If *T has a method
// Limitations, users are warned of its result.
type Declaration[T any] struct {
	KindInfo
	// Validate returns everything that is wrong with a spec that is written at the given time.
	Validate func(spec *T, written time.Time) []error
	// Columns are shown by "federator get", after the name.
	Columns []Column[T]

	// Targets returns the services that a policy applies to. [Merge] then judges each reference, and
	// finds the spec in [Object.Spec].
	Targets func(*T) []ServiceRef
	// assign replaces Targets for the kinds that have a field in [Object], and a merge of their own.
	assign func(*Object, *T)
}

// Column is a column of the table that "federator get" prints.
type Column[T any] struct {
	Heading string
	Value   func(T) string
}

// Declared is a [Declaration] without its type parameter. Each spec is a result of New.
type Declared struct {
	KindInfo
	Headings []string
	// New returns a pointer to an empty spec.
	New      func() any
	Validate func(spec any, written time.Time) []error
	Cells    func(spec any) []string

	storedAs string
	// decode fills in the spec of an object, and appends what is wrong with it to errs.
	decode func(o *Object, data []byte, fromCluster bool, errs *[]error)
}

// Declare returns the kind that d describes. It takes effect when it is listed in [Kinds].
func Declare[T any](d Declaration[T]) *Declared {
	k := &Declared{KindInfo: d.KindInfo, storedAs: d.Kind.StoredAs(), decode: d.decode}
	k.New = func() any { return new(T) }
	k.Validate = func(spec any, written time.Time) []error { return d.Validate(spec.(*T), written) }
	k.Cells = func(spec any) (cells []string) {
		for _, c := range d.Columns {
			cells = append(cells, c.Value(*spec.(*T)))
		}
		return cells
	}
	for _, c := range d.Columns {
		k.Headings = append(k.Headings, c.Heading)
	}
	return k
}

// Declared returns the declaration of a kind, or nil if it is not in [Kinds].
func (k Kind) Declared() *Declared {
	return findKind(func(d *Declared) bool { return d.Kind == k })
}

// Is reports whether the kind is declared with the category.
func (k Kind) Is(c Category) bool {
	d := k.Declared()
	return d != nil && d.Category == c
}

// KindOf returns the kind of a replicated object, or false if [Merge] does not read it.
func KindOf(storedAs string) (Kind, bool) {
	name := strings.TrimPrefix(storedAs, clusterPrefix)
	if d := findKind(func(d *Declared) bool { return strings.EqualFold(name, d.storedAs) }); d != nil {
		return d.Kind, true
	}
	return "", false
}

// ProtocolOf returns the protocol that the kind of a replicated object requires, or zero if the kind is
// not in [Kinds].
func ProtocolOf(storedAs string) int {
	name := strings.TrimPrefix(storedAs, clusterPrefix)
	if d := findKind(func(d *Declared) bool { return name == d.storedAs }); d != nil {
		return d.Protocol
	}
	return 0
}

func findKind(match func(*Declared) bool) *Declared {
	if i := slices.IndexFunc(Kinds, match); i >= 0 {
		return Kinds[i]
	}
	return nil
}
