package gatewayapi

import (
	"math"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
)

// The groups and kinds of the references that federator understands.
const (
	serviceKind = "Service"
	importKind  = "ServiceImport"
	importGroup = "multicluster.x-k8s.io"
)

// Problems are what a conversion found.
type Problems struct {
	// Errors make the object invalid. It must then not be stored.
	Errors []error
	// Warnings describe settings that have no effect.
	Warnings []error
}

func (p *Problems) fail(field, format string, args ...any) {
	p.Errors = append(p.Errors, traffic.FieldErrorf(field, format, args...))
}

func (p *Problems) warn(field, format string, args ...any) {
	p.Warnings = append(p.Warnings, traffic.FieldErrorf(field, format, args...))
}

// Result is a converted route. Each index into spec.parentRefs is in exactly one of ParentRefs,
// Refused and Foreign, unless it is one of Route.Gateways.
type Result struct {
	Route traffic.Route
	// ParentRefs holds the index into spec.parentRefs of each of Route.Parents. If it is empty,
	// there is nothing to store.
	ParentRefs []int
	// Refused are the services among the parents that the route cannot govern. They do not affect
	// the other parents.
	Refused []RefusedParent
	// Foreign are the indexes of the parents that belong to other controllers, such as Gateways.
	Foreign []int
	// InvalidKinds describes the backends that are not services. The route is valid, but their share
	// of the requests fails.
	InvalidKinds []error
	Problems
}

// RefusedParent is a parent reference to a service that cannot be used.
type RefusedParent struct {
	// Index is the position in spec.parentRefs.
	Index int
	Err   error
	// Consumer is set if the reference is valid for a consumer route, which only sidecars obey.
	Consumer *traffic.Parent
}

// converter converts one route.
type converter struct {
	Result
	namespace string
	// forGateways makes Gateways parents, and converts the settings that only they obey.
	forGateways bool
}

// onlyForGateways reports whether no client of a service gets the route. Its parents must have been converted.
func (c *converter) onlyForGateways() bool { return c.forGateways && len(c.Route.Parents) == 0 }

// valueOr returns the value of an optional field, or its default.
func valueOr[T any](value *T, fallback T) T {
	if value == nil {
		return fallback
	}
	return *value
}

// serviceType reports whether a group and a kind name a Service or a ServiceImport. Linkerd and
// Flagger spell the core group "core".
func serviceType(group gateway.Group, kind gateway.Kind) (isImport, ok bool) {
	isImport = group == importGroup && kind == importKind
	return isImport, isImport || (group == "" || group == "core") && kind == serviceKind
}

// HasServiceParent reports whether a route concerns federator. Routes for Gateways alone do not.
func HasServiceParent(parents []gateway.ParentReference) bool {
	var c converter
	c.parents(&gateway.CommonRouteSpec{ParentRefs: parents}, nil)
	return len(c.Foreign) < len(parents)
}

// parents converts the fields that both kinds of routes share.
func (c *converter) parents(spec *gateway.CommonRouteSpec, hostnames []gateway.Hostname) {
	for i, ref := range spec.ParentRefs {
		at := index("parentRefs", i)
		group := valueOr(ref.Group, gateway.GroupName)
		kind := valueOr(ref.Kind, "Gateway")
		isImport, isService := serviceType(group, kind)
		var refusal error
		namespace := string(valueOr(ref.Namespace, gateway.Namespace(c.namespace)))
		switch {
		case group == gateway.GroupName && (kind == serviceKind || kind == importKind):
			refusal = traffic.FieldErrorf(at+".group", `expected "" for a Service or %s for a ServiceImport; the default is the group of Gateways`, importGroup)
		case c.forGateways && IsGateway(ref):
			c.Route.Gateways = append(c.Route.Gateways, c.gatewayParent(at, ref))
			continue
		case !isService:
			c.Foreign = append(c.Foreign, i)
			continue
		case namespace != c.namespace && !isImport:
			refusal = traffic.FieldErrorf(at+".namespace",
				"consumer routes apply only to the sidecars of a Kubernetes cluster; move the route to the namespace of its parent, %.100q", namespace)
			c.Refused = append(c.Refused, RefusedParent{Index: i, Err: refusal, Consumer: new(c.parent(at, namespace, ref, false))})
			continue
		case namespace != c.namespace:
			refusal = traffic.FieldErrorf(at+".namespace", "consumer routes are not supported for a ServiceImport; move the route to the namespace of its parent, %.100q", namespace)
		}
		if refusal != nil {
			c.Refused = append(c.Refused, RefusedParent{Index: i, Err: refusal})
			continue
		}
		c.ParentRefs = append(c.ParentRefs, i)
		c.Route.Parents = append(c.Route.Parents, c.parent(at, namespace, ref, isImport))
	}
	if len(c.Route.Gateways) > 0 {
		c.Route.Hostnames = texts(hostnames)
	} else if len(hostnames) > 0 {
		c.warn("hostnames", "ignored for a service; the route governs all requests to its parent")
	}
	c.defaultGateways(spec)
}

func (c *converter) defaultGateways(spec *gateway.CommonRouteSpec) {
	if spec.UseDefaultGateways != "" && spec.UseDefaultGateways != gateway.GatewayDefaultScopeNone {
		c.warn("useDefaultGateways", "ignored, because federator has no default Gateways; name one in parentRefs")
	}
}

func (c *converter) parent(at, namespace string, ref gateway.ParentReference, isImport bool) traffic.Parent {
	return traffic.Parent{
		Service: traffic.Name{Namespace: namespace, Name: string(ref.Name)}, Import: isImport,
		Port: c.port(at+".port", ref.Port), PortName: string(valueOr(ref.SectionName, "")),
	}
}

// finish validates the stored form, unless that would repeat an error.
func (c *converter) finish(kind traffic.Kind) Result {
	if len(c.Errors) == 0 && len(c.Route.Parents)+len(c.Route.Gateways) > 0 {
		c.Errors = c.Route.Validate(kind)
		c.Warnings = append(c.Warnings, c.Route.Ignored()...)
		for i, rule := range c.Route.Rules {
			c.Warnings = append(c.Warnings, rule.ExternalAuth.Warnings(index("rules", i)+".filters.externalAuth")...)
		}
	}
	return c.Result
}

// port returns zero for a port that is not set.
func (c *converter) port(at string, port *gateway.PortNumber) uint16 {
	if port == nil {
		return 0
	}
	return uint16(c.number(at, int(*port), 1, math.MaxUint16))
}

func (c *converter) number(at string, n, lowest, highest int) uint32 {
	if n < lowest || n > highest {
		c.fail(at, "expected a number from %d to %d, found %d", lowest, highest, n)
		return uint32(lowest)
	}
	return uint32(n)
}

func (c *converter) backendObject(at string, ref gateway.BackendObjectReference) traffic.Backend {
	group := valueOr(ref.Group, "")
	kind := valueOr(ref.Kind, serviceKind)
	isImport, ok := serviceType(group, kind)
	name := traffic.Name{Namespace: string(valueOr(ref.Namespace, gateway.Namespace(c.namespace))), Name: string(ref.Name)}
	b := traffic.Backend{Service: name, Import: isImport, Port: c.port(at+".port", ref.Port)}
	if !ok {
		b.OtherKind = string(group) + "/" + string(kind)
		c.InvalidKinds = append(c.InvalidKinds, traffic.FieldErrorf(at+".kind",
			`expected a Service of group "" or a ServiceImport of group %s, found kind %.100q of group %.100q`, importGroup, kind, group))
	}
	return b
}

func (c *converter) backend(at string, ref gateway.BackendRef, filters []gateway.HTTPRouteFilter) traffic.Backend {
	b := c.backendObject(at, ref.BackendObjectReference)
	b.Weight = c.number(at+".weight", int(valueOr(ref.Weight, 1)), 0, traffic.MaxWeight)
	converted := c.filters(at+".filters", filters)
	b.Filters = converted.Filters
	if converted.CORS != nil {
		c.warn(at+".filters", "CORS is ignored for a backend; move the filter to its rule")
	}
	if converted.ExternalAuth != nil {
		c.fail(at+".filters", "ExternalAuth cannot protect a single backend; move the filter to its rule")
	}
	return b
}

// GrantResult is a converted ReferenceGrant.
type GrantResult struct {
	Grant traffic.Grant
	// Relevant is false if the grant does not open services to routes. There is then nothing to store.
	Relevant bool
	Problems
}

// ReferenceGrant converts a grant. It leaves out the entries for other kinds, such as Secrets.
func ReferenceGrant(spec *gateway.ReferenceGrantSpec) (r GrantResult) {
	for i, from := range spec.From {
		kind := traffic.Kind(from.Kind)
		if from.Group != gateway.GroupName || kind != traffic.HTTPRoute && kind != traffic.GRPCRoute {
			r.warn(index("from", i), "ignored, because it is not an HTTPRoute or a GRPCRoute of group %s", gateway.GroupName)
			continue
		}
		r.Grant.From = append(r.Grant.From, traffic.GrantFrom{Kind: kind, Namespace: string(from.Namespace)})
	}
	for i, to := range spec.To {
		isImport, ok := serviceType(to.Group, to.Kind)
		switch {
		case !ok:
			r.warn(index("to", i), `ignored, because it is not a Service of group "" or a ServiceImport of group %s`, importGroup)
		case to.Name != nil && *to.Name == "":
			r.fail(index("to", i)+".name", "the name is empty; name a service, or remove the field to open all services of the namespace")
		default:
			r.Grant.To = append(r.Grant.To, traffic.GrantTo{Import: isImport, Name: string(valueOr(to.Name, ""))})
		}
	}
	if r.Relevant = len(r.Grant.From) > 0 && len(r.Grant.To) > 0; r.Relevant {
		r.Errors = append(r.Errors, r.Grant.Validate()...)
	}
	return r
}
