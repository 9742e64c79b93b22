package kubesync

import (
	"k8s.io/apimachinery/pkg/util/sets"
	gateway "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/gateway-api/pkg/features"
)

// supportedFeatures returns the features of a GatewayClass's status, in order. The conformance suite tests each of them.
// The sets grow with the module gateway-api, so run that suite after an upgrade.
func supportedFeatures() (supported []gateway.SupportedFeature) {
	names := features.SetsToNamesSet(
		features.GatewayCoreFeatures, features.GatewayExtendedFeatures, features.ReferenceGrantCoreFeatures,
		features.HTTPRouteCoreFeatures, features.HTTPRouteExtendedFeatures,
		features.GRPCRouteCoreFeatures, features.GRPCRouteExtendedFeatures,
		features.TLSRouteCoreFeatures, features.TLSRouteExtendedFeatures,
		features.BackendTLSPolicyCoreFeatures, features.BackendTLSPolicyExtendedFeatures,
	).Insert(features.SupportTCPRoute)
	for _, name := range sets.List(names) {
		supported = append(supported, gateway.SupportedFeature{Name: gateway.FeatureName(name)})
	}
	return supported
}
