//go:build e2e

package regions

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

// A replica without a network takes its cluster's health over, and none of its probes gets an answer. Its return must not move traffic.
func TestReplicaThatWasDarkWithdrawsNothing(t *testing.T) {
	suite.Full.Require(t)
	const service = "shop/web"
	w := world.New(t, "west", "east")
	endpoints := map[string]*fleet.Endpoint{}
	for _, region := range []string{"west", "east"} {
		m := w.Machine(region, "web")
		endpoints[region] = w.EndpointAt(m.Address(), func(network, address string) (net.Listener, error) { return m.Listen(network, address) })
		w.Serve(region, fleet.ServicesFile(service, endpoints[region]))
	}
	w.Federate(world.Region{Name: "west", Replicas: 3}, world.Region{Name: "east"})
	answersWest := func() error {
		return w.Replicas("west")[1].Answers(fleet.ServiceName(service), endpoints["west"].Address)
	}
	w.Await("the answer", answersWest)

	dark := w.Replicas("west")[2]
	w.Machine("west", "west-2").CutFrom(
		w.Machine("west", "west-0"), w.Machine("west", "west-1"), w.Machine("west", "web"), w.Machine("east", "east-0"))
	w.Await("the dark replica's failed probes", func() error {
		log := dark.Log(0)
		if !strings.Contains(log, "nothing answers this replica") && !strings.Contains(log, "health=unhealthy") {
			return errors.New("it has none")
		}
		return nil
	})
	w.Must(w.Net.Heal())
	// Pending health changes are gossiped again every ten seconds.
	for end := time.Now().Add(15 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		w.Must(answersWest())
		w.Must(dark.Answers(fleet.ServiceName(service), endpoints["west"].Address))
	}
}
