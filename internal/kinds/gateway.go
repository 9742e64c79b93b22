package kinds

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/policy/gatewayapi"
	"github.com/federator/federator/internal/policy/traffic"
)

// The kinds in this file are stored with the Gateway API's own spec.

// StoredGateway is the stored kind of a Gateway. "gateway" is that of the gateways between networks.
const StoredGateway catalog.ObjectKind = "ingressgateway"

// gatewayAPIKind declares a kind that only ingress gateways read. check validates a spec in a namespace.
func gatewayAPIKind[T any](info Info, check func(namespace string, spec *T) gatewayapi.Problems, columns ...Column[T]) *Kind {
	info.APIVersion, info.Namespaced, info.DottedNames = gateway.GroupName+"/v1", true, true
	return Declare(Declaration[T]{
		Info:     info,
		Columns:  columns,
		Validate: func(name string, spec T) []error { return check(namespaceOf(name), &spec).Errors },
		Read: func(d *Document) (spec T) {
			d.decodeKubernetes(&spec)
			if d.OK() {
				d.reportProblems(check(namespaceOf(d.Name), &spec))
			}
			gatewayapi.DropIgnored(&spec)
			return spec
		},
	})
}

func olderVersions(versions ...string) (all []string) {
	for _, version := range versions {
		all = append(all, gateway.GroupName+"/"+version)
	}
	return all
}

func ingressGateway() *Kind {
	info := Info{Name: "Gateway", OlderAPIVersions: olderVersions("v1beta1"), Plural: "gateways", Aliases: []string{"gtw"}, StoredAs: StoredGateway}
	check := func(_ string, spec *gateway.GatewaySpec) gatewayapi.Problems {
		if spec.GatewayClassName != ingress.ClassName {
			return gatewayapi.Problems{Errors: []error{traffic.FieldErrorf("gatewayClassName",
				"expected %s, found %.100q; use kubectl apply for the Gateways of other controllers", ingress.ClassName, spec.GatewayClassName)}}
		}
		return gatewayapi.ValidateGateway(spec)
	}
	return gatewayAPIKind(info, check,
		Column[gateway.GatewaySpec]{"LISTENERS", func(s gateway.GatewaySpec) string { return listenersCell(s.Listeners) }},
		Column[gateway.GatewaySpec]{"ADDRESSES", func(s gateway.GatewaySpec) string {
			return cell(s.Addresses, func(a gateway.GatewaySpecAddress) string { return a.Value })
		}},
	)
}

func listenerSet() *Kind {
	type spec = gateway.ListenerSetSpec
	info := Info{Name: "ListenerSet", Plural: "listenersets", Aliases: []string{"lset"}, Role: catalog.RoleOperator}
	return gatewayAPIKind(info, func(_ string, s *spec) gatewayapi.Problems { return gatewayapi.ValidateListenerSet(s) },
		Column[spec]{"GATEWAY", func(s spec) string { return referenceCell(s.ParentRef.Namespace, s.ParentRef.Name) }},
		Column[spec]{"LISTENERS", func(s spec) string { return listenersCell(gatewayapi.Listeners(s.Listeners)) }},
	)
}

func tlsRoute() *Kind {
	type spec = gateway.TLSRouteSpec
	info := Info{Name: "TLSRoute", OlderAPIVersions: olderVersions("v1alpha2", "v1alpha3"), Plural: "tlsroutes", Role: catalog.RoleOperator}
	check := func(namespace string, s *spec) gatewayapi.Problems {
		return streamProblems(s.ParentRefs, gatewayapi.TLSRoute(namespace, s))
	}
	return gatewayAPIKind(info, check,
		Column[spec]{"PARENTS", func(s spec) string { return parentsCell(s.ParentRefs) }},
		Column[spec]{"HOSTNAMES", func(s spec) string { return cell(s.Hostnames, func(h gateway.Hostname) string { return string(h) }) }},
		Column[spec]{"BACKENDS", func(s spec) string {
			return cell(s.Rules, func(r gateway.TLSRouteRule) string { return backendsCell(r.BackendRefs) })
		}},
	)
}

func tcpRoute() *Kind {
	type spec = gateway.TCPRouteSpec
	info := Info{Name: "TCPRoute", OlderAPIVersions: olderVersions("v1alpha2"), Plural: "tcproutes", Role: catalog.RoleOperator}
	check := func(namespace string, s *spec) gatewayapi.Problems {
		return streamProblems(s.ParentRefs, gatewayapi.TCPRoute(namespace, s))
	}
	return gatewayAPIKind(info, check,
		Column[spec]{"PARENTS", func(s spec) string { return parentsCell(s.ParentRefs) }},
		Column[spec]{"BACKENDS", func(s spec) string {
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

func backendTLSPolicy() *Kind {
	type spec = gateway.BackendTLSPolicySpec
	info := Info{Name: "BackendTLSPolicy", OlderAPIVersions: olderVersions("v1alpha3"), Plural: "backendtlspolicies", Aliases: []string{"btlspolicy"}}
	return gatewayAPIKind(info, func(_ string, s *spec) gatewayapi.Problems { return gatewayapi.ValidateBackendTLSPolicy(s) },
		Column[spec]{"TARGETS", func(s spec) string {
			return cell(s.TargetRefs, func(t gateway.LocalPolicyTargetReferenceWithSectionName) string {
				return withSection(string(t.Name), t.SectionName)
			})
		}},
		Column[spec]{"HOSTNAME", func(s spec) string { return string(s.Validation.Hostname) }},
	)
}

// cell lists the first entries of a list for "federator get".
func cell[T any](list []T, text func(T) string) string {
	const most = 8
	var texts []string
	for _, entry := range list[:min(len(list), most)] {
		texts = append(texts, text(entry))
	}
	if len(list) > most {
		texts = append(texts, fmt.Sprint("+", len(list)-most))
	}
	return cmp.Or(strings.Join(texts, ","), "none")
}

func listenersCell(listeners []gateway.Listener) string {
	return cell(listeners, func(l gateway.Listener) string {
		hostname := gateway.Hostname("*")
		if l.Hostname != nil {
			hostname = *l.Hostname
		}
		return fmt.Sprintf("%s://%s:%d", strings.ToLower(string(l.Protocol)), hostname, l.Port)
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
