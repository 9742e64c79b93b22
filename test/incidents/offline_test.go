//go:build e2e

package incidents

import (
	"testing"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/suite"
)

func TestASidecarWithoutARouteToItsNameServerSaysSo(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	const warning = "no route to its name servers"
	w := world.Start(t, world.Region{Name: "west"})
	nameServer := w.Outside("west").Address()
	laptop := w.Machine("west", "laptop")
	program := laptop.AsCaller(caller).Program("--mesh")
	if program.Says(warning) == nil {
		t.Error("it warns although it has a route")
	}
	w.Must(laptop.Exec("ip", "route", "add", "unreachable", nameServer).Failure())
	program.AwaitOutput(warning)
}
