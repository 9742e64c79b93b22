package xdsclients

import (
	"fmt"

	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/peering/pb"
)

// testedEnvoyMinor is the newest release 1.x of Envoy with which the tests have run.
const testedEnvoyMinor = 40

var codeEnvoyUntested = problem.Declare("envoy-untested", problem.Warning, "Envoy is newer than the tested release",
	"An Envoy is newer than [the tested release](stability.md#tested-versions), and may lack runtime guards that its bootstrap sets.")

// checkEnvoyVersions reports all untested Envoys of a replica as one problem, because they are usually upgraded together.
func checkEnvoyVersions(replica string, clients []*pb.XDSClient) []feature.Problem {
	var untested []*pb.XDSClient
	for _, c := range clients {
		var major, minor int
		_, err := fmt.Sscanf(c.GetUserAgent(), "envoy %d.%d", &major, &minor)
		if err == nil && (major > 1 || major == 1 && minor > testedEnvoyMinor) {
			untested = append(untested, c)
		}
	}
	if len(untested) == 0 {
		return nil
	}
	first := untested[0]
	found := fmt.Sprintf("%s at %s runs %q", first.GetIdentity(), first.GetAddress(), first.GetUserAgent())
	if len(untested) > 1 {
		found += fmt.Sprintf("; %d Envoys are newer in all", len(untested))
	}
	return []feature.Problem{{
		Severity: feature.Warning,
		Code:     codeEnvoyUntested,
		Subject:  "Envoys of replica " + replica,
		Expected: fmt.Sprintf("Envoy 1.%d, with which this release was tested", testedEnvoyMinor),
		Found:    found,
		Action: "a newer Envoy may work, but without the runtime guards in docs/stability.md it can drop the end of a response. " +
			"Use the tested Envoy, or a newer release of this program. To list the versions, run: federator xds clients",
	}}
}
