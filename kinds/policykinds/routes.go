package policykinds

import (
	"fmt"
	"reflect"
	"strconv"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/kinds"
)

// HTTPRouteKind declares the kind HTTPRoute.
func HTTPRouteKind() *kinds.Kind {
	return routeKind[gateway.HTTPRoute](traffic.HTTPRoute, gatewayapi.HTTPRoute, gatewayapi.HTTPRouteWithGateways, gatewayapi.HTTPRouteDocument)
}

// GRPCRouteKind declares the kind GRPCRoute.
func GRPCRouteKind() *kinds.Kind {
	return routeKind[gateway.GRPCRoute](traffic.GRPCRoute, gatewayapi.GRPCRoute, gatewayapi.GRPCRouteWithGateways, gatewayapi.GRPCRouteSpec)
}

// routeKind declares a kind of route whose spec in files has the type S.
func routeKind[Object, S, Printed any](
	kind traffic.Kind, forServices, withGateways func(string, *S) gatewayapi.Result, convertBack func(string, *traffic.Route) Printed,
) *kinds.Kind {
	return kinds.Declare(kinds.Declaration[traffic.Route]{
		Info: kinds.Info{
			Name:       string(kind),
			Plural:     kind.StoredAs() + "s",
			Role:       catalog.RoleOperator,
			Protocol:   raftprotocol.Traffic,
			Values:     kindindex.GatewayReferences,
			Kubernetes: kinds.Resource{Component: kindindex.Core, CopiedAs: copiedAs(kind), Object: reflect.TypeFor[Object]()},
			Ingress:    kinds.IngressRoutes,
		}.OfGatewayAPI("v1beta1"),
		Validate: func(name string, r traffic.Route) []error {
			errs := r.Validate(kind)
			for _, p := range r.Parents {
				if p.Service.Namespace != kinds.NamespaceOf(name) {
					errs = append(errs, traffic.FieldErrorf("parentRefs", "the route must be in the namespace of its parent %.200s", p.Service))
				}
			}
			return errs
		},
		Read: func(d *kinds.Document) traffic.Route {
			var spec S
			if d.DecodeKubernetes(&spec); !d.OK() {
				return traffic.Route{}
			}
			convert := withGateways
			if d.NoGateways {
				convert = forServices
			}
			result := convert(kinds.NamespaceOf(d.Name), &spec)
			reportRoute(d, &result)
			return result.Route
		},
		Print: func(name string, r traffic.Route) any { return convertBack(kinds.NamespaceOf(name), &r) },
		Columns: []kinds.Column[traffic.Route]{
			{Heading: "PARENTS", Value: routeParents},
			{Heading: "RULES", Value: func(r traffic.Route) string { return strconv.Itoa(len(r.Rules)) }},
			{Heading: "BACKENDS", Value: routeBackends},
		},
	})
}

func copiedAs(kind traffic.Kind) catalog.ObjectKind {
	return catalog.ObjectKind(kind.StoredFromClusterAs())
}

// reportRoute records the errors and warnings of a converted route.
func reportRoute(d *kinds.Document, r *gatewayapi.Result) {
	for _, refused := range r.Refused {
		d.Report(refused.Err)
	}
	d.Report(r.InvalidKinds...) // a file can be corrected before any request fails
	if len(r.Route.Parents)+len(r.Route.Gateways)+len(r.Refused) == 0 {
		d.Report(traffic.FieldErrorf("parentRefs", `expected a parent with kind: Service and group: "", a ServiceImport or a Gateway`))
	}
	for _, i := range r.Foreign {
		d.Warn(traffic.FieldErrorf(fmt.Sprintf("parentRefs[%d]", i), "ignored, because it is not a Service, a ServiceImport or a Gateway of "+
			"federator"))
	}
	if len(r.Route.Parents) > 0 && len(r.Route.Hostnames) > 0 {
		d.Warn(traffic.FieldErrorf("hostnames", "they apply only to the Gateways; "+
			"the route governs all requests to a service among its parents"))
	}
	d.Report(r.Errors...)
	d.Warn(r.Warnings...)
}

// ReferenceGrantKind declares the kind ReferenceGrant.
func ReferenceGrantKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[traffic.Grant]{
		Info: kinds.Info{
			Name:     string(traffic.ReferenceGrant),
			Plural:   "referencegrants",
			Aliases:  []string{"refgrant", "refgrants"},
			Role:     catalog.RoleOperator,
			Protocol: raftprotocol.Traffic,
			Values:   kindindex.GatewayReferences,
			Kubernetes: kinds.Resource{
				Component: kindindex.Core,
				CopiedAs:  copiedAs(traffic.ReferenceGrant),
				NoStatus:  true,
				Object:    reflect.TypeFor[gateway.ReferenceGrant](),
			},
			Ingress: kinds.IngressProvisions,
		}.OfGatewayAPI("v1beta1"),
		Validate: func(_ string, g traffic.Grant) []error { return g.Validate() },
		Read:     readGrant,
		Print:    func(_ string, g traffic.Grant) any { return gatewayapi.ReferenceGrantSpec(&g) },
		Columns:  []kinds.Column[traffic.Grant]{{Heading: "FROM", Value: grantSources}, {Heading: "TO", Value: grantTargets}},
	})
}

func readGrant(d *kinds.Document) traffic.Grant {
	var spec gateway.ReferenceGrantSpec
	if d.DecodeKubernetes(&spec); !d.OK() {
		return traffic.Grant{}
	}
	result := gatewayapi.GrantWithGateways(&spec)
	if d.NoGateways {
		result = gatewayapi.ReferenceGrant(&spec)
	}
	d.Report(result.Errors...)
	d.Warn(result.Warnings...)
	if d.OK() && !result.Relevant {
		d.Report(fmt.Errorf(`expected a grant from a route or a Gateway of group %s to a Service, Secret or ConfigMap of group "", or a ServiceImport`,
			gateway.GroupName))
	}
	return result.Grant
}
