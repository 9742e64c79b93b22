package kinds

import (
	"fmt"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/internal/policy/gatewayapi"
	"github.com/federator/federator/internal/policy/traffic"
)

func namespaceOf(name string) string {
	namespace, _, _ := strings.Cut(name, "/")
	return namespace
}

// useRouteFormat makes c read and print a kind of route whose spec in files has the type S.
func useRouteFormat[S any](c *codec, forServices, withGateways func(string, *S) gatewayapi.Result, convertBack func(string, *traffic.Route) S) {
	validate := c.validate
	c.validate = func(name string, spec any) []error {
		errs := validate(name, spec)
		for _, p := range spec.(*traffic.Route).Parents {
			if p.Service.Namespace != namespaceOf(name) {
				errs = append(errs, traffic.FieldErrorf("parentRefs", "the route must be in the namespace of its parent %.200s", p.Service))
			}
		}
		return errs
	}
	c.readSpec = reader(func(d *Document) traffic.Route {
		var spec S
		if d.decodeKubernetes(&spec); !d.OK() {
			return traffic.Route{}
		}
		convert := withGateways
		if d.noGateways {
			convert = forServices
		}
		result := convert(namespaceOf(d.Name), &spec)
		d.reportRoute(&result)
		return result.Route
	})
	c.printSpec = printer(func(name string, r traffic.Route) any { return convertBack(namespaceOf(name), &r) })
}

// reportRoute records the errors and warnings of a converted route.
func (d *Document) reportRoute(r *gatewayapi.Result) {
	for _, refused := range r.Refused {
		d.report(refused.Err)
	}
	for _, err := range r.InvalidKinds { // a file can be corrected before any request fails
		d.report(err)
	}
	if len(r.Route.Parents)+len(r.Route.Gateways)+len(r.Refused) == 0 {
		d.report(traffic.FieldErrorf("parentRefs", `expected a parent with kind: Service and group: "", a ServiceImport or a Gateway`))
	}
	for _, i := range r.Foreign {
		d.warn(traffic.FieldErrorf(fmt.Sprintf("parentRefs[%d]", i), "ignored, because it is not a Service, a ServiceImport or a Gateway of federator"))
	}
	if len(r.Route.Parents) > 0 && len(r.Route.Hostnames) > 0 {
		d.warn(traffic.FieldErrorf("hostnames", "they apply only to the Gateways; the route governs all requests to a service among its parents"))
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

func readGrant(d *Document) traffic.Grant {
	var spec gateway.ReferenceGrantSpec
	if d.decodeKubernetes(&spec); !d.OK() {
		return traffic.Grant{}
	}
	result := gatewayapi.GrantWithGateways(&spec)
	if d.noGateways {
		result = gatewayapi.ReferenceGrant(&spec)
	}
	if d.reportProblems(result.Problems); d.OK() && !result.Relevant {
		d.report(fmt.Errorf(`expected a grant from a route or a Gateway of group %s to a Service, Secret or ConfigMap of group "", or a ServiceImport`,
			gateway.GroupName))
	}
	return result.Grant
}

func printGrant(_ string, g traffic.Grant) any { return gatewayapi.ReferenceGrantSpec(&g) }
