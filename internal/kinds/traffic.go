package kinds

import (
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/gatewayapi"
	"github.com/federator/federator/internal/policy/traffic"
)

// trafficKinds returns the routes and policies that package traffic declares.
func trafficKinds() (all Registry) {
	for _, d := range traffic.Kinds {
		info := Info{
			Name:        string(d.Kind),
			APIVersion:  d.API.Group + "/" + d.API.Versions[0],
			Plural:      d.Plural,
			Aliases:     d.Aliases,
			Namespaced:  true,
			DottedNames: true,
			Role:        catalog.Role(d.Role),
			Protocol:    d.Protocol,
		}
		for _, version := range d.API.Versions[1:] {
			info.OlderAPIVersions = append(info.OlderAPIVersions, d.API.Group+"/"+version)
		}
		all = append(all, newKind(info, d.Headings, trafficCodec(d)))
	}
	return all
}

func trafficCodec(d *traffic.Declared) codec {
	c := codec{
		newSpec:  d.New,
		required: d.Required,
		validate: func(_ string, spec any) []error { return d.Validate(spec, time.Now()) },
		cells:    d.Cells,
	}
	// A kind needs a case only if reading its documents takes more than decoding the spec.
	switch d.Kind {
	case traffic.HTTPRoute:
		useRouteFormat(&c, gatewayapi.HTTPRoute, gatewayapi.HTTPRouteWithGateways, gatewayapi.HTTPRouteSpec)
	case traffic.GRPCRoute:
		useRouteFormat(&c, gatewayapi.GRPCRoute, gatewayapi.GRPCRouteWithGateways, gatewayapi.GRPCRouteSpec)
	case traffic.ReferenceGrant:
		c.readSpec, c.printSpec = reader(readGrant), printer(printGrant)
	case traffic.TrafficPolicy:
		c.readSpec = reader(readTrafficPolicy)
	}
	return c
}
