// Package corekinds applies, lists and deletes the kinds that belong to no feature: static services, resolution policies,
// export rules and the trust between regions.
//
// Each has released calls of its own, which package operator delegates to a type of this package. "federator apply" runs
// the same methods, on an [objectapi.Store] that only records the writes.
package corekinds

import (
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/kinds"
)

// maxSuggested is how many names a message lists.
const maxSuggested = 5

// Objects returns the handlers of the kinds.
func Objects() objectapi.Feature {
	return objectapi.Feature{Handlers: map[string]objectapi.Handler{
		kinds.KindResolutionPolicy: {Apply: objectapi.OneByOne(applyPolicyObject)},
		kinds.KindStaticService:    {Apply: applyServiceObjects, Delete: objectapi.OneByOne(deleteServiceObject), List: listServiceObjects},
		// The exports that a rule allows may be deleted with it.
		kinds.KindExportRule: {Apply: applyExportRuleObjects, Delete: deleteExportRuleObjects, DeleteReadsCatalog: true},
		kinds.KindRegionTrust: {
			Apply:  objectapi.WithSpec(applyRegionTrustObject),
			Delete: objectapi.OneByOne(deleteRegionTrustObject),
			List:   objectapi.ListConverted(regionTrustSpec),
		},
	}}
}
