//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/machines"
	"github.com/federator/federator/test/support/suite"
)

func TestMachinesComeAndGo(t *testing.T) {
	w := newSite(t, 1, nil)
	all := w.servers(5)
	w.answers(addresses(all...)...)
	if found, err := endpoints(w.east); err != nil || !strings.HasPrefix(found[0].GetOrigin(), "machine/"+w.token.ID+"/") {
		t.Errorf("expected the token in the origin, found %v, %v", found, err)
	}

	sick := all[0].Registration(checkout)
	sick.Health = catalog.Unhealthy
	set(w, all[0].client, sick)
	w.answers(addresses(all[1:]...)...)
	set(w, all[0].client)
	w.lists(4)

	began := time.Now()
	all[1].client.Kill()
	w.answers(addresses(all[2:]...)...)
	t.Logf("a killed process left DNS after %v", time.Since(began))

	began = time.Now()
	all[2].Mute(true)
	w.answers(addresses(all[3:]...)...)
	t.Logf("a vanished host left DNS after %v", time.Since(began))
	all[2].Mute(false)
	w.answers(addresses(all[2:]...)...)

	// A restarted program, and a new machine at a dead one's address, need not wait for an operator.
	all[3].client.Kill()
	all[3].Register(w.Fleet, all[3].Registration(checkout))
	all[4].Mute(true)
	successor := machines.At(w.Fleet, w.newToken(), all[4].program.Address)
	successor.Register(w.Fleet, successor.Registration(checkout))
	w.answers(addresses(all[2:]...)...)

	err := w.west[0].Call(func(ctx context.Context, c pb.OperatorClient) error {
		_, err := c.RevokeMachineToken(ctx, &pb.RevokeTokenRequest{Id: w.token.ID})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	w.answers(addresses(all[4])...)
	w.Await("the machine to learn of the revocation", func() error {
		if status, _ := all[2].client.Status(); !strings.Contains(fmt.Sprint(status.Permanent()), "needs a new token") {
			return fmt.Errorf("found %+v", status)
		}
		return nil
	})
}

func set(w *site, p *machines.Process, registrations ...lease.Registration) {
	w.Helper()
	if err := p.Set(registrations); err != nil {
		w.Fatal(err)
	}
	p.Await(w.Fleet)
}

func TestNoEndpointIsWithdrawnWhileTheReplicasFail(t *testing.T) {
	w := newSite(t, 3, nil)
	all := w.servers(3)
	w.answers(addresses(all...)...)
	stop := w.steady(addresses(all...)...)

	owner := w.keeper(w.west, "renewed", 3)
	elsewhere := w.token
	elsewhere.Addresses = []string{without(w.west, owner)[0].Peer}
	w.Await("a new machine to be sent to the keeper first", func() error {
		if known := machines.At(w.Fleet, elsewhere, w.Address()).Replicas().Addresses; known[0] != owner.Peer {
			return fmt.Errorf("found %v, and the keeper is at %s", known, owner.Peer)
		}
		return nil
	})
	owner.Kill()
	w.keeper(without(w.west, owner), "renewed", 3)
	owner.Start()
	owner.Ready()

	owner = w.keeper(w.west, "renewed", 3)
	signal(t, owner, syscall.SIGSTOP)
	w.keeper(without(w.west, owner), "renewed", 3)
	signal(t, owner, syscall.SIGCONT)
	w.keeper([]*fleet.Replica{owner}, "renewed", 0)

	// One machine stays away after the outage. Its program still answers.
	for _, r := range w.west {
		r.Stop()
	}
	all[0].client.Kill()
	time.Sleep(outage())
	for _, r := range w.west {
		r.Start()
	}
	w.keeper(w.west, "renewed", 2)
	owner = w.keeper(w.west, "held", 1)
	w.Await("check to name the machine", func() error {
		problems, err := without(w.west, owner)[0].Problems()
		if err == nil && !strings.Contains(problems["lease-not-renewed"].GetFound(), all[0].program.Address) {
			err = fmt.Errorf("found %v", problems)
		}
		return err
	})
	stop()

	all[0].program.Kill()
	w.answers(addresses(all[1:]...)...)
	w.lists(2)
}

// outage is how long all replicas are stopped. It is longer than a lease in any case.
func outage() time.Duration {
	if suite.Full.Selected() {
		return 2 * time.Minute
	}
	return 6 * time.Second
}

func signal(t *testing.T, r *fleet.Replica, s syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(r.PID(), s); err != nil {
		t.Fatal(err)
	}
}

func TestProbesDecideWhileManyMachinesAreSilent(t *testing.T) {
	w := newSite(t, 1, nil)
	all := w.servers(4)
	w.answers(addresses(all...)...)
	stop := w.steady(addresses(all...)...)
	for _, s := range all {
		s.Mute(true)
	}
	w.keeper(w.west, "held", 4)
	stop()

	all[0].program.Kill()
	w.answers(addresses(all[1:]...)...)
	for _, s := range all[1:] {
		s.Mute(false)
	}
	w.keeper(w.west, "renewed", 3)
	w.lists(3)
}

func TestHealthAndWithdrawalsWorkWithoutAQuorum(t *testing.T) {
	w := newSite(t, 3, nil)
	all := w.servers(5)
	owner := w.keeper(w.west, "renewed", 5)
	others := without(w.west, owner)
	for _, r := range others {
		r.Kill()
	}
	set(w, all[0].client)
	w.answers(addresses(all[1:]...)...)

	all[1].client.Kill()
	w.keeper([]*fleet.Replica{owner}, "held", 1)
	w.answers(addresses(all[1:]...)...)
	all[1].program.Kill()
	w.answers(addresses(all[2:]...)...)

	for _, r := range others {
		r.Start()
	}
	w.lists(3)
	w.answers(addresses(all[2:]...)...)
}

func TestMachinesJoinAServiceOfTheFile(t *testing.T) {
	var listed []*fleet.Endpoint
	w := newSite(t, 1, func(f *fleet.Fleet) {
		listed = f.Endpoints(2)
		f.Serve("west", fleet.ServicesFile(checkout, listed...))
	})
	own := w.servers(1)[0]
	both := func(endpoints ...*fleet.Endpoint) []string {
		return fleet.Addresses(append(slices.Clone(endpoints), own.program))
	}
	w.answers(both(listed...)...)

	own.program.Fail() // the file's check is not for it
	listed[0].Fail()
	w.answers(both(listed[1])...)

	// A machine cannot replace an endpoint of the file, but takes its place when it is removed there.
	moving := machines.At(w.Fleet, w.token, listed[1].Address)
	client, err := moving.Start(moving.Registration(checkout))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Kill()
	w.Await("check to report the refusal", func() error {
		problems, err := w.west[0].Problems()
		if err == nil && !strings.Contains(problems["registration-refused"].GetFound(), "has this endpoint already") {
			err = fmt.Errorf("found %v", problems)
		}
		return err
	})
	w.Serve("west", "services: [")
	set(w, own.client)
	w.answers(listed[1].Address)
	w.lists(2)

	w.Serve("west", fleet.ServicesFile("shop/other", listed[0]))
	client.Await(w.Fleet)
	w.lists(1)
	w.answers(listed[1].Address)
}
