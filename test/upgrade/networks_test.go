//go:build e2e

package upgrade

import (
	"github.com/federator/federator/test/support/fleet"
)

// joinNetwork runs the current build's join for a new region in the network gcp. via must run that build.
func joinNetwork(via, joiner *fleet.Replica, token string) fleet.Result {
	return via.Near(append([]string{"join", token, "--network", "gcp"}, joiner.Placing()...)...)
}

// refusesSecondNetwork checks that a second network is refused while the authority region runs the old
// build, whichever region issued the token. The old build would drop the name of the network.
func refusesSecondNetwork(f *fleet.Fleet, old, upgraded *fleet.Replica) {
	f.Helper()
	joiner := f.Place("north", "north-0")
	for issuer, refusal := range map[*fleet.Replica]string{old: "networks require protocol 10", upgraded: "upgrade " + old.Region + "/" + old.Name + " first"} {
		token := issuer.Token()
		f.Until(patience, "a second network to be refused with a token of "+issuer.String(), func() error {
			joined := joinNetwork(upgraded, joiner, token)
			if joined.Code == 0 {
				f.Fatalf("%s created a second network beside the old replica %s", joiner, old)
			}
			return says(joined, refusal)
		})
	}
}

// admitsSecondNetwork creates a second network once all replicas are upgraded. The refused attempts
// must not have created the region. Afterwards, the old build cannot join the first network either.
func admitsSecondNetwork(f *fleet.Fleet, issuer *fleet.Replica) {
	f.Helper()
	joiner, token := f.Place("north", "north-1"), issuer.Token()
	f.Until(patience, joiner.String()+" to create a second network", func() error { return joinNetwork(issuer, joiner, token).Failure() })
	refusesOldBuild(f, issuer, issuer.Region, "uses networks (default, gcp)")
}
