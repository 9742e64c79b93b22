// Package gatewayapi converts the HTTPRoute, GRPCRoute and ReferenceGrant of the Kubernetes Gateway
// API to the stored forms of package traffic, and back. It also validates the kinds that only Gateways read.
//
// The conversion applies the defaults and the validation rules of the CRDs, because a file has not
// passed an API server. Every setting that federator cannot carry out results in an error or a
// warning. Both name their field, as in "rules[0].filters[1]", and have a method FieldPath.
package gatewayapi
