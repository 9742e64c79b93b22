package main

import (
	"testing"

	"github.com/federator/federator/peering/pb"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/replica"
)

// The user has checked the context eu. A command that must run in another region gets a placeholder, because the name of that region's
// context is not known.
func TestRemedyForAnotherRegionDoesNotGetTheCheckedContext(t *testing.T) {
	for remedy, want := range map[string]string{
		"see federator status. To stop waiting, run in the authority region us-west: federator ca rotate root --without asia": "see federator status --context eu. To stop waiting, run in the authority region us-west: federator ca rotate --context CONTEXT-IN-US-WEST root --without asia",
		"run in the authority region us-west: federator ca csr, and pass the answer to federator ca import":                   "run in the authority region us-west: federator ca csr --context CONTEXT-IN-US-WEST, and pass the answer to federator ca import --context CONTEXT-IN-US-WEST",
		"run in region south: federator region trust set; then federator check":                                               "run in region south: federator region trust set --context CONTEXT-IN-SOUTH; then federator check --context eu",
		"to rejoin, run in another region: federator token create":                                                            "to rejoin, run in another region: federator token create --context CONTEXT-IN-ANOTHER-REGION",
		// This is the wording of release 0.2.
		"Only to go on without it: federator ca rotate root --without asia, in region us-west": "Only to go on without it: federator ca rotate --context CONTEXT-IN-US-WEST root --without asia, in region us-west",
		"it fails in region asia; look at it: federator endpoints shop/pay --region asia":      "it fails in region asia; look at it: federator endpoints --context eu shop/pay --region asia",
	} {
		a := newApp(emptyEnv, cli.Stdio{})
		p := &pb.Problem{Action: remedy}
		replica.AddContext(a.root(), "eu", a.Connection.Namespace, p)
		if p.GetAction() != want {
			t.Errorf("expected %q, found %q", want, p.GetAction())
		}
	}
}
