//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/machines"
)

// site is the region west with simulated machines, and the region east, which only has clients.
type site struct {
	*world.World
	west  []*fleet.Replica
	east  *fleet.Replica
	token token.Token
}

// server is a machine with a program that listens, and a client that has registered it for checkout.
type server struct {
	*machines.Machine
	program *fleet.Endpoint
	client  *machines.Process
}

// newSite starts west with so many replicas. prepare runs before the first starts, and may be nil.
func newSite(t *testing.T, replicas int, prepare func(*fleet.Fleet)) *site {
	if testing.Short() {
		t.Skip("starts many processes; run without -short")
	}
	t.Parallel()
	w := &site{World: world.OnLoopback(t)}
	if prepare != nil {
		prepare(w.Fleet)
	}
	w.Federate(world.Region{Name: "west", Replicas: replicas}, world.Region{Name: "east"})
	w.Voters("west")
	w.west, w.east = w.Replicas("west"), w.Replicas("east")[0]
	w.token = w.newToken()
	return w
}

func (w *site) newToken() (t token.Token) {
	w.Await("a token", func() (err error) {
		t, err = machines.NewToken(w.west[0], "shop")
		return err
	})
	return t
}

func (w *site) servers(n int) (all []*server) {
	w.Helper()
	for _, program := range w.Endpoints(n) {
		m := machines.At(w.Fleet, w.token, program.Address)
		all = append(all, &server{Machine: m, program: program, client: m.Register(w.Fleet, m.Registration(checkout))})
	}
	return all
}

func addresses(servers ...*server) []string {
	var programs []*fleet.Endpoint
	for _, s := range servers {
		programs = append(programs, s.program)
	}
	return fleet.Addresses(programs)
}

// answers waits until the other region's DNS has exactly these addresses.
func (w *site) answers(want ...string) {
	w.Helper()
	w.Await(fmt.Sprint("east to answer ", want), func() error { return w.east.Answers(fleet.ServiceName(checkout), want...) })
}

// endpoints returns the endpoints of checkout that a replica lists.
func endpoints(r *fleet.Replica) (found []*pb.EndpointInfo, err error) {
	err = r.Call(func(ctx context.Context, c pb.OperatorClient) error {
		answer, err := c.Endpoints(ctx, &pb.EndpointsRequest{Service: checkout})
		found = answer.GetEndpoints()
		return err
	})
	return found, err
}

// lists waits until east lists so many endpoints, whatever their health.
func (w *site) lists(n int) {
	w.Helper()
	w.Await(fmt.Sprint("east to list ", n, " endpoints"), func() error {
		found, err := endpoints(w.east)
		if err == nil && len(found) != n {
			err = fmt.Errorf("found %v", found)
		}
		return err
	})
}

// metric returns the value of one series of a replica, as text.
func metric(r *fleet.Replica, series string) (string, error) {
	answer, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + r.HTTP + "/metrics")
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	_, rest, _ := strings.Cut(string(text), "\n"+series+" ")
	value, _, _ := strings.Cut(rest, "\n")
	return value, err
}

// keeper waits until one of the replicas has so many leases in a state, and returns it.
func (w *site) keeper(among []*fleet.Replica, state string, n int) (found *fleet.Replica) {
	w.Helper()
	w.Await(fmt.Sprintf("a replica with %d %s leases", n, state), func() error {
		var values []string
		for _, r := range among {
			value, _ := metric(r, fmt.Sprintf("federator_lease_endpoints{state=%q}", state))
			if value == fmt.Sprint(n) {
				found = r
				return nil
			}
			values = append(values, value)
		}
		return fmt.Errorf("found %q", values)
	})
	return found
}

// steady fails the test if east answers anything but these addresses, until stop is called.
func (w *site) steady(want ...string) (stop func()) {
	lookups := load.StartSerial(w, 20*time.Millisecond, func(context.Context) (string, error) {
		found, err := w.east.Lookup(fleet.ServiceName(checkout))
		if err == nil && !slices.Equal(found, want) || err != nil && strings.Contains(err.Error(), "NXDOMAIN") {
			return "", fmt.Errorf("east answered %v (%v)", found, err)
		}
		return "", nil
	})
	stop = sync.OnceFunc(func() {
		if failures := lookups.Stop().Failures(); len(failures) > 0 {
			w.Errorf("expected %v all the time, but %v", want, failures[0])
		}
	})
	w.Cleanup(stop)
	return stop
}
