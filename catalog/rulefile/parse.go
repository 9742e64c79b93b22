// Package rulefile parses export rules from YAML. It reports every error with its
// line, and returns no rules from a file that has any error. A file holds one or more
// documents:
//
//	kind: ExportRule
//	name: payments
//	spec:
//	  services: [payments/*]               # NAMESPACE/NAME, with one '*' in each
//	  clusters: [us-1, "eu-*", region:us-west]
//
// The fields of spec are those of [catalog.ExportRule], and both are required. An empty list of clusters allows no cluster.
package rulefile

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
)

// Named is one document of a file of export rules.
type Named = yamlfile.Named[catalog.ExportRule]

// Parse returns the rules of a file in order. It fails if there is none, if two have the same name, or if one is invalid
// (see [catalog.ValidateExportRule]). The error lists every problem, one per line.
func Parse(data []byte) ([]Named, error) {
	return yamlfile.Documents(data, yamlfile.Form[catalog.ExportRule]{
		Kind: "ExportRule", One: "export rule", Many: "export rules",
		Validate: catalog.ValidateExportRule, Required: []string{"services", "clusters"},
	})
}
