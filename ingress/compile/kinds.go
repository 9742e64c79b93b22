package compile

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/policykinds"
)

// The kinds in this file are stored with the Gateway API's own spec.

// gatewayAPIKind declares a kind that only ingress gateways read. check validates a spec in a namespace.
func gatewayAPIKind[Object, T any](info kinds.Info, check func(string, *T) gatewayapi.Problems, columns ...kinds.Column[T]) *kinds.Kind {
	info.Protocol = raftprotocol.Ingress
	info.Kubernetes = kinds.Resource{Component: kindindex.Ingress, Object: reflect.TypeFor[Object]()}
	return kinds.Declare(kinds.Declaration[T]{
		Info:     info,
		Columns:  columns,
		Validate: func(name string, spec T) []error { return check(kinds.NamespaceOf(name), &spec).Errors },
		Read: func(d *kinds.Document) (spec T) {
			d.DecodeKubernetes(&spec)
			if d.OK() {
				problems := check(kinds.NamespaceOf(d.Name), &spec)
				d.Report(problems.Errors...)
				d.Warn(problems.Warnings...)
			}
			gatewayapi.DropIgnored(&spec)
			return spec
		},
	})
}

// GatewayClassKind declares the kind GatewayClass. Gateways on machines need none.
func GatewayClassKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[gateway.GatewayClassSpec]{Info: kinds.Info{
		Name:       string(GatewayClass),
		APIVersion: gateway.GroupVersion.String(),
		Plural:     "gatewayclasses",
		Kubernetes: kinds.Resource{Component: kindindex.Ingress, Only: true, Object: reflect.TypeFor[gateway.GatewayClass]()},
		Ingress:    kinds.IngressProvisions,
	}})
}

// GatewayKind declares the kind Gateway.
func GatewayKind() *kinds.Kind {
	type spec = gateway.GatewaySpec
	info := kinds.Info{
		Name:     string(Gateway),
		Plural:   "gateways",
		Aliases:  []string{"gtw"},
		StoredAs: StoredGateway,
		Ingress:  kinds.IngressProvisions,
	}
	check := func(_ string, s *spec) gatewayapi.Problems {
		if s.GatewayClassName != ingress.ClassName {
			return gatewayapi.Problems{Errors: []error{traffic.FieldErrorf("gatewayClassName",
				"expected %s, found %.100q; use kubectl apply for the Gateways of other controllers", ingress.ClassName, s.GatewayClassName)}}
		}
		return gatewayapi.ValidateGateway(s)
	}
	return gatewayAPIKind[gateway.Gateway](info.OfGatewayAPI("v1beta1"), check,
		kinds.Column[spec]{Heading: "LISTENERS", Value: func(s spec) string { return listenersCell(s.Listeners) }},
		kinds.Column[spec]{Heading: "ADDRESSES", Value: func(s spec) string {
			return cell(s.Addresses, func(a gateway.GatewaySpecAddress) string { return a.Value })
		}},
	)
}

// ListenerSetKind declares the kind ListenerSet.
func ListenerSetKind() *kinds.Kind {
	type spec = gateway.ListenerSetSpec
	info := kinds.Info{
		Name:    string(ListenerSet),
		Plural:  "listenersets",
		Aliases: []string{"lset"},
		Role:    catalog.RoleOperator,
		Ingress: kinds.IngressProvisions,
	}
	return gatewayAPIKind[gateway.ListenerSet](info.OfGatewayAPI(),
		func(_ string, s *spec) gatewayapi.Problems { return gatewayapi.ValidateListenerSet(s) },
		kinds.Column[spec]{Heading: "GATEWAY", Value: func(s spec) string { return referenceCell(s.ParentRef.Namespace, s.ParentRef.Name) }},
		kinds.Column[spec]{Heading: "LISTENERS", Value: func(s spec) string { return listenersCell(gatewayapi.Listeners(s.Listeners)) }},
	)
}

// TLSRouteKind declares the kind TLSRoute.
func TLSRouteKind() *kinds.Kind {
	type spec = gateway.TLSRouteSpec
	info := kinds.Info{Name: string(TLSRoute), Plural: "tlsroutes", Role: catalog.RoleOperator, Ingress: kinds.IngressRoutes}
	check := func(namespace string, s *spec) gatewayapi.Problems {
		return streamProblems(s.ParentRefs, gatewayapi.TLSRoute(namespace, s))
	}
	return gatewayAPIKind[gateway.TLSRoute](info.OfGatewayAPI("v1alpha2", "v1alpha3"), check,
		kinds.Column[spec]{Heading: "PARENTS", Value: func(s spec) string { return parentsCell(s.ParentRefs) }},
		kinds.Column[spec]{Heading: "HOSTNAMES", Value: func(s spec) string {
			return cell(s.Hostnames, func(h gateway.Hostname) string { return string(h) })
		}},
		kinds.Column[spec]{Heading: "BACKENDS", Value: func(s spec) string {
			return cell(s.Rules, func(r gateway.TLSRouteRule) string { return backendsCell(r.BackendRefs) })
		}},
	)
}

// TCPRouteKind declares the kind TCPRoute.
func TCPRouteKind() *kinds.Kind {
	type spec = gateway.TCPRouteSpec
	info := kinds.Info{Name: string(TCPRoute), Plural: "tcproutes", Role: catalog.RoleOperator, Ingress: kinds.IngressRoutes}
	check := func(namespace string, s *spec) gatewayapi.Problems {
		return streamProblems(s.ParentRefs, gatewayapi.TCPRoute(namespace, s))
	}
	return gatewayAPIKind[gateway.TCPRoute](info.OfGatewayAPI("v1alpha2"), check,
		kinds.Column[spec]{Heading: "PARENTS", Value: func(s spec) string { return parentsCell(s.ParentRefs) }},
		kinds.Column[spec]{Heading: "BACKENDS", Value: func(s spec) string {
			return cell(s.Rules, func(r gateway.TCPRouteRule) string { return backendsCell(r.BackendRefs) })
		}},
	)
}

func streamProblems(parents []gateway.ParentReference, route gatewayapi.GatewayRoute) gatewayapi.Problems {
	errs := slices.Concat(gatewayapi.ValidateStreamParents(parents), route.AllErrors())
	for _, rule := range route.Rules {
		if len(rule.Errors) == 0 && len(rule.Backends) == 0 {
			errs = append(errs, traffic.FieldErrorf("rules[0].backendRefs", "expected at least one entry, found none"))
		}
		for i, b := range rule.Backends {
			if b.OtherKind != "" {
				errs = append(errs, traffic.FieldErrorf(fmt.Sprintf("rules[0].backendRefs[%d].kind", i),
					"expected a Service or a ServiceImport, found %.100q", b.OtherKind))
			}
		}
	}
	return gatewayapi.Problems{Errors: errs, Warnings: route.Warnings}
}

// BackendTLSPolicyKind declares the kind BackendTLSPolicy.
func BackendTLSPolicyKind() *kinds.Kind {
	type spec = gateway.BackendTLSPolicySpec
	info := kinds.Info{
		Name:    string(BackendTLSPolicy),
		Plural:  "backendtlspolicies",
		Aliases: []string{"btlspolicy"},
		Ingress: kinds.IngressRoutes,
	}
	return gatewayAPIKind[gateway.BackendTLSPolicy](info.OfGatewayAPI("v1alpha3"),
		func(_ string, s *spec) gatewayapi.Problems { return gatewayapi.ValidateBackendTLSPolicy(s) },
		kinds.Column[spec]{Heading: "TARGETS", Value: func(s spec) string {
			return cell(s.TargetRefs, func(t gateway.LocalPolicyTargetReferenceWithSectionName) string {
				return withSection(string(t.Name), t.SectionName)
			})
		}},
		kinds.Column[spec]{Heading: "HOSTNAME", Value: func(s spec) string { return string(s.Validation.Hostname) }},
	)
}

// cell lists the first entries of a list for "federator get".
func cell[T any](list []T, text func(T) string) string {
	const most = 8
	texts := lists.Map(list[:min(len(list), most)], text)
	if len(list) > most {
		texts = append(texts, fmt.Sprint("+", len(list)-most))
	}
	return cmp.Or(strings.Join(texts, ","), "none")
}

func listenersCell(listeners []gateway.Listener) string {
	return cell(listeners, func(l gateway.Listener) string {
		return fmt.Sprintf("%s://%s:%d", strings.ToLower(string(l.Protocol)), valueOr(l.Hostname, "*"), l.Port)
	})
}

func referenceCell(namespace *gateway.Namespace, name gateway.ObjectName) string {
	if namespace == nil {
		return string(name)
	}
	return string(*namespace) + "/" + string(name)
}

func withSection(name string, section *gateway.SectionName) string {
	if section == nil {
		return name
	}
	return name + ":" + string(*section)
}

func parentsCell(parents []gateway.ParentReference) string {
	return cell(parents, func(p gateway.ParentReference) string {
		return withSection(referenceCell(p.Namespace, p.Name), p.SectionName)
	})
}

func backendsCell(backends []gateway.BackendRef) string {
	return cell(backends, func(b gateway.BackendRef) string { return referenceCell(b.Namespace, b.Name) })
}

// StoredGateway is the kind under which an operator's Gateway is stored. "gateway" is that of the gateways between networks.
const StoredGateway = "ingressgateway"

// Kinds returns the kinds that the compiler reads. A policy is written before the routes that it protects, and deleted after them.
func Kinds() kinds.Registry {
	return kinds.Registry{
		edgepolicy.Declaration(), BackendTLSPolicyKind(), GatewayClassKind(), GatewayKind(), ListenerSetKind(),
		policykinds.ReferenceGrantKind(), policykinds.HTTPRouteKind(), policykinds.GRPCRouteKind(),
		policykinds.TrafficPolicyKind(), policykinds.TelemetryPolicyKind(), TLSRouteKind(), TCPRouteKind(),
	}
}
