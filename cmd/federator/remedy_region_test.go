package main

import (
	"cmp"
	"testing"

	"github.com/federator/federator/internal/api/pb"

	"github.com/federator/federator/cmd/federator/internal/agent"
	"github.com/federator/federator/cmd/federator/internal/cli"
)

// "check --context eu" adds that context to the commands that it suggests. A command that must run in another region gets a
// placeholder instead, because the name of that region's context is not known.
func TestRemedyForAnotherRegionDoesNotGetTheCheckedContext(t *testing.T) {
	for _, test := range []struct{ action, want string }{
		{
			action: "see federator status. To stop waiting, run in the authority region us-west: federator ca rotate root --without asia",
			want: "see federator status --context eu. " +
				"To stop waiting, run in the authority region us-west: federator ca rotate --context CONTEXT-IN-US-WEST root --without asia",
		},
		{
			action: "run in the authority region us-west: federator ca csr, and pass the answer to federator ca import",
			want: "run in the authority region us-west: federator ca csr --context CONTEXT-IN-US-WEST, " +
				"and pass the answer to federator ca import --context CONTEXT-IN-US-WEST",
		},
		{
			action: "run in region south: federator region trust set; then federator check",
			want:   "run in region south: federator region trust set --context CONTEXT-IN-SOUTH; then federator check --context eu",
		},
		{
			action: "to rejoin, run in another region: federator token create",
			want:   "to rejoin, run in another region: federator token create --context CONTEXT-IN-ANOTHER-REGION",
		},
		// This is the wording of release 0.2.
		{
			action: "it fails in region asia; look at it: federator endpoints shop/pay --region asia",
			want:   "it fails in region asia; look at it: federator endpoints --context eu shop/pay --region asia",
		},
	} {
		a := newApp(emptyEnv, cli.Stdio{})
		p := &pb.Problem{Action: test.action}
		agent.AddContext(a.root(), "eu", a.Connection.Namespace, p)
		if p.GetAction() != test.want {
			t.Errorf("expected %q, found %q", test.want, p.GetAction())
		}
	}
}

func TestOnlyCommandsThatWorkInAnyClusterGetTheUsersContext(t *testing.T) {
	root := newApp(emptyEnv, cli.Stdio{}).root()
	for text, want := range map[string]string{
		"a\n\nsee federator check; or federator top\n":   "a\n\nsee federator check --context eu; or federator top --context eu\n",
		"run in region south: federator status":          "run in region south: federator status --context CONTEXT-IN-SOUTH",
		"federator drill stop d1 --context us":           "",
		"on the new machine, run federator join TOKEN\n": "",
	} {
		if found := agent.WithContext(root, "eu", "", text); found != cmp.Or(want, text) {
			t.Errorf("%q became %q", text, found)
		}
	}
}
