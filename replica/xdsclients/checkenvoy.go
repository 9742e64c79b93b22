package xdsclients

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
)

// testedEnvoyMinor is the release 1.x of Envoy with which the tests have run. It is also the oldest that federator supports.
const testedEnvoyMinor = 40

var codeEnvoyUntested = problem.Clients.Declare("envoy-untested", problem.Warning, "Envoy is newer than the tested release",
	problem.See("feature-status.md#tested-versions"))

var codeEnvoyTooOld = problem.Clients.Declare("envoy-too-old", problem.Warning, "Envoy is older than the required release",
	problem.See("feature-status.md#tested-versions"))

// checkEnvoyVersions reports the older Envoys of a replica as one problem, and the newer ones as another, because Envoys are
// usually upgraded together.
func checkEnvoyVersions(replica string, clients []*pb.XDSClient) (problems []feature.Problem) {
	var older, newer []*pb.XDSClient
	for _, c := range clients {
		name, version, _ := strings.Cut(c.GetUserAgent(), " ")
		var major, minor int
		_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor) // an unknown version counts as old
		switch order := cmp.Or(cmp.Compare(major, 1), cmp.Compare(minor, testedEnvoyMinor)); {
		case name != "envoy":
		case order < 0:
			older = append(older, c)
		case order > 0:
			newer = append(newer, c)
		}
	}
	const listVersions = "To list the versions, run: federator xds clients"
	if older != nil {
		problems = append(problems, feature.Problem{
			Code:     codeEnvoyTooOld,
			Subject:  "Envoys of replica " + replica,
			Expected: fmt.Sprintf("Envoy 1.%d", testedEnvoyMinor),
			Found:    describeEnvoys(older, "older"),
			Action:   "upgrade Envoy; an older one ignores parts of its policies, and can reject all its routes. " + listVersions,
		})
	}
	if newer != nil {
		problems = append(problems, feature.Problem{
			Code:     codeEnvoyUntested,
			Subject:  "Envoys of replica " + replica,
			Expected: fmt.Sprintf("Envoy 1.%d, with which this release was tested", testedEnvoyMinor),
			Found:    describeEnvoys(newer, "newer"),
			Action: "a newer Envoy may work, but without the runtime guards in docs/reference/feature-status.md it can drop the end of a response. " +
				"Use the tested Envoy, or a newer release of this program. " + listVersions,
		})
	}
	return problems
}

func describeEnvoys(all []*pb.XDSClient, age string) string {
	found := fmt.Sprintf("%s at %s runs %q", all[0].GetIdentity(), all[0].GetAddress(), all[0].GetUserAgent())
	if len(all) > 1 {
		found += fmt.Sprintf("; %d Envoys are %s in all", len(all), age)
	}
	return found
}
