// Package edgepolicy has the kind EdgePolicy: its spec, its validation, and the merge of the policies of a Gateway, a route
// and a rule. It has no I/O. Package xds/translate/edgepolicy turns the results into Envoy's filters.
//
// Restrictions add up: a request must satisfy every policy that covers its rule. A policy removes a restriction of a
// wider policy only by naming it in exempt, and one of the Gateway only if that Gateway's policy permits it.
package edgepolicy
