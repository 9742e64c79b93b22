package kinds

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic"
	"github.com/federator/federator/internal/traffic/gatewayapi"
)

// gatewayInfo describes a kind of the Kubernetes Gateway API.
func gatewayInfo(kind traffic.Kind, aliases ...string) Info {
	return Info{
		Name: string(kind), APIVersion: gateway.GroupName + "/v1", OlderAPIVersions: []string{gateway.GroupName + "/v1beta1"},
		Plural: kind.StoredAs() + "s", Aliases: aliases, Namespaced: true, DottedNames: true, Role: catalog.RoleOperator,
	}
}

func httpRoute() *Kind {
	return routeKind(traffic.HTTPRoute, gatewayapi.HTTPRoute, gatewayapi.HTTPRouteSpec)
}

func grpcRoute() *Kind {
	return routeKind(traffic.GRPCRoute, gatewayapi.GRPCRoute, gatewayapi.GRPCRouteSpec)
}

func namespaceOf(name string) string {
	namespace, _, _ := strings.Cut(name, "/")
	return namespace
}

// routeKind declares a kind of route whose spec in files has the type S.
func routeKind[S any](kind traffic.Kind, convert func(string, *S) gatewayapi.Result, convertBack func(string, *traffic.Route) S) *Kind {
	return Declare(Declaration[traffic.Route]{
		Info: gatewayInfo(kind),
		Validate: func(name string, r traffic.Route) []error {
			errs := r.Validate(kind)
			for _, p := range r.Parents {
				if p.Service.Namespace != namespaceOf(name) {
					errs = append(errs, traffic.FieldErrorf("parentRefs", "the route must be in the namespace of its parent %.200s", p.Service))
				}
			}
			return errs
		},
		Read: func(d *Document) traffic.Route {
			var spec S
			if d.decodeKubernetes(&spec); !d.OK() {
				return traffic.Route{}
			}
			result := convert(namespaceOf(d.Name), &spec)
			d.reportRoute(&result)
			return result.Route
		},
		Print: func(name string, r traffic.Route) any { return convertBack(namespaceOf(name), &r) },
		Columns: []Column[traffic.Route]{
			{"PARENTS", routeParents},
			{"RULES", func(r traffic.Route) string { return strconv.Itoa(len(r.Rules)) }},
			{"BACKENDS", routeBackends},
		},
	})
}

// reportRoute records the errors and warnings of a converted route.
func (d *Document) reportRoute(r *gatewayapi.Result) {
	for _, refused := range r.Refused {
		d.report(refused.Err)
	}
	for _, err := range r.InvalidKinds { // a file can be corrected before any request fails
		d.report(err)
	}
	if len(r.Route.Parents)+len(r.Refused) == 0 {
		d.report(traffic.FieldErrorf("parentRefs", `expected a parent with kind: Service and group: "", or a ServiceImport; use kubectl apply for the routes of Gateways`))
	}
	for _, i := range r.Foreign {
		d.warn(traffic.FieldErrorf(fmt.Sprintf("parentRefs[%d]", i), "ignored, because it is not a Service or a ServiceImport"))
	}
	d.reportProblems(r.Problems)
}

func (d *Document) reportProblems(p gatewayapi.Problems) {
	for _, err := range p.Errors {
		d.report(err)
	}
	for _, warning := range p.Warnings {
		d.warn(warning)
	}
}

// warnOfLimitations warns of the settings that some clients do not obey.
func (d *Document) warnOfLimitations(l traffic.Limitations) {
	for _, warning := range l.Warnings() {
		at := d.nameNode
		if field, ok := strings.CutPrefix(warning, "spec."); ok {
			at = locate(d.Spec, strings.FieldsFunc(field[:strings.IndexAny(field, ",: ")], func(r rune) bool { return strings.ContainsRune(".[]", r) }))
		}
		d.warnAt(at, warning)
	}
}

func routeParents(r traffic.Route) string {
	var parents []string
	for _, p := range r.Parents {
		switch {
		case p.Port != 0:
			parents = append(parents, fmt.Sprint(p.Service.Name, ":", p.Port))
		case p.PortName != "":
			parents = append(parents, p.Service.Name+":"+p.PortName)
		default:
			parents = append(parents, p.Service.Name)
		}
	}
	return commas(parents, "")
}

// routeBackends names each backend once, with its weight where a rule has several.
func routeBackends(r traffic.Route) string {
	var backends []string
	for _, rule := range r.Rules {
		for _, b := range rule.Backends {
			text := b.Service.String()
			if len(r.Parents) > 0 && b.Service.Namespace == r.Parents[0].Service.Namespace {
				text = b.Service.Name
			}
			if len(rule.Backends) > 1 {
				text += fmt.Sprint("=", b.Weight)
			}
			if !slices.Contains(backends, text) {
				backends = append(backends, text)
			}
		}
	}
	return commas(backends, "none")
}

func referenceGrant() *Kind {
	return Declare(Declaration[traffic.Grant]{
		Info:     gatewayInfo(traffic.ReferenceGrant, "refgrant", "refgrants"),
		Validate: func(_ string, g traffic.Grant) []error { return g.Validate() },
		Read: func(d *Document) traffic.Grant {
			var spec gateway.ReferenceGrantSpec
			if d.decodeKubernetes(&spec); !d.OK() {
				return traffic.Grant{}
			}
			result := gatewayapi.ReferenceGrant(&spec)
			if d.reportProblems(result.Problems); d.OK() && !result.Relevant {
				d.report(fmt.Errorf(`expected a grant from an HTTPRoute or GRPCRoute of group %s to a Service of group "" or a ServiceImport`, gateway.GroupName))
			}
			return result.Grant
		},
		Print: func(_ string, g traffic.Grant) any { return gatewayapi.ReferenceGrantSpec(&g) },
		Columns: []Column[traffic.Grant]{
			{"FROM", func(g traffic.Grant) string {
				var from []string
				for _, f := range g.From {
					from = append(from, f.Kind.StoredAs()+"/"+f.Namespace)
				}
				return commas(from, "")
			}},
			{"TO", func(g traffic.Grant) string {
				var to []string
				for _, t := range g.To {
					if t.Name == "" {
						return "all services"
					}
					to = append(to, t.Name)
				}
				return commas(to, "")
			}},
		},
	})
}
