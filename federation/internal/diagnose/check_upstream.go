package diagnose

import "github.com/federator/federator/federation/internal/ca/rotation"

// Problem root-constraints (warning): The upstream CA has [name constraints](ca.md#name-constraints) under which OpenSSL or Java reject
// workloads.

// checkUpstreamConstraints reports an upstream CA whose name constraints make verifiers reject
// workloads. Only a chain that release 0.2 imported, and its renewals, can have them.
func (v *View) checkUpstreamConstraints() (out []problem) {
	for _, k := range v.CA.GetKeys() {
		if k.GetUpstreamWarning() != "" && k.GetPhase() == string(rotation.Active) {
			out = append(out, problem{
				severity: warning, code: "root-constraints", subject: "root",
				expected: "an upstream chain under which Go, OpenSSL and Java accept workloads", found: k.GetUpstreamWarning(),
				action: "programs that trust bundle.pem are not affected. For those that trust only the upstream CA, run federator ca csr in region " +
					v.CA.GetAuthorityRegion() + ", have the request signed by a chain without these constraints, and run federator ca import FILE",
			})
		}
	}
	return out
}
