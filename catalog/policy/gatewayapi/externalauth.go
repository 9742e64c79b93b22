package gatewayapi

import (
	"math"
	"slices"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
)

// externalAuth leaves out the defaults of the server's reference, so that a filter from a file equals one from a cluster.
func (c *converter) externalAuth(at string, written *gateway.HTTPExternalAuthFilter) *traffic.ExternalAuth {
	ref := written.BackendRef
	a := &traffic.ExternalAuth{Protocol: string(written.ExternalAuthProtocol), BackendRef: traffic.AuthServer{
		Group:     string(valueOr(ref.Group, "")),
		Name:      string(ref.Name),
		Namespace: string(valueOr(ref.Namespace, "")),
		Port:      uint32(c.port(at+".backendRef.port", ref.Port)),
	}}
	if kind := valueOr(ref.Kind, serviceKind); kind != serviceKind {
		a.BackendRef.Kind = string(kind)
	}
	if h := written.HTTPAuthConfig; h != nil {
		a.HTTP = &traffic.HTTPAuth{
			Path:                   h.Path,
			AllowedHeaders:         texts(h.AllowedRequestHeaders),
			AllowedResponseHeaders: slices.Clone(h.AllowedResponseHeaders), // an empty list differs from none
		}
	}
	if g := written.GRPCAuthConfig; g != nil {
		a.GRPC = &traffic.GRPCAuth{AllowedHeaders: texts(g.AllowedRequestHeaders)}
	}
	if body := written.ForwardBody; body != nil {
		a.ForwardBody = &traffic.ForwardBody{MaxSize: c.number(at+".forwardBody.maxSize", int(body.MaxSize), 0, math.MaxUint16)}
	}
	return a
}

func printExternalAuth(a *traffic.ExternalAuth) gateway.HTTPRouteFilter {
	out := &gateway.HTTPExternalAuthFilter{
		ExternalAuthProtocol: gateway.HTTPRouteExternalAuthProtocol(a.Protocol),
		BackendRef: gateway.BackendObjectReference{
			Group:     optional(gateway.Group(a.BackendRef.Group)),
			Kind:      optional(gateway.Kind(a.BackendRef.Kind)),
			Name:      gateway.ObjectName(a.BackendRef.Name),
			Namespace: optional(gateway.Namespace(a.BackendRef.Namespace)),
			Port:      optional(gateway.PortNumber(a.BackendRef.Port)),
		},
	}
	if h := a.HTTP; h != nil {
		out.HTTPAuthConfig = &gateway.HTTPAuthConfig{
			Path:                   h.Path,
			AllowedRequestHeaders:  h.AllowedHeaders,
			AllowedResponseHeaders: h.AllowedResponseHeaders,
		}
	}
	if a.GRPC != nil {
		out.GRPCAuthConfig = &gateway.GRPCAuthConfig{AllowedRequestHeaders: a.GRPC.AllowedHeaders}
	}
	if a.ForwardBody != nil {
		out.ForwardBody = &gateway.ForwardBodyConfig{MaxSize: int32(a.ForwardBody.MaxSize)}
	}
	return gateway.HTTPRouteFilter{Type: gateway.HTTPRouteFilterExternalAuth, ExternalAuth: out}
}
