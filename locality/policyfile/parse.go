package policyfile

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
	"github.com/federator/federator/locality"
)

// NamedPolicy is one document of a policies file. Its name is "default" or the
// "namespace/name" of a service.
type NamedPolicy = yamlfile.Named[catalog.Policy]

// ParsePolicies parses a policies file. It returns at least one policy, in the order of the file. All are valid (see
// [locality.ValidatePolicy]) and have distinct names. The error lists every problem that was found, one on each line.
func ParsePolicies(data []byte) ([]NamedPolicy, error) {
	return yamlfile.Documents(data, yamlfile.Form[catalog.Policy]{
		Kind: "Policy", One: "policy", Many: "policies", Validate: locality.ValidatePolicy,
	})
}
