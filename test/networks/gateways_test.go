//go:build e2e

package networks

import (
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/federator/federator/test/internal/world"
)

// gateway is one Envoy of a region's pool.
type gateway struct {
	*world.Process
	name, address, advertised string
}

// startGateways starts a pool of two, which share a certificate.
func (w *site) startGateways(r *region) {
	ports := []string{"tcp dport 7445"}
	if r == w.east {
		w.balancer = w.startBalancer(w.publicHost(r, "balancer", balancerHost, ports...), r.private(firstGateway), r.private(firstGateway+1))
		ports = nil
	}
	for i := range 2 {
		g := &gateway{name: fmt.Sprint(r.name, "-gateway-", i), address: r.private(firstGateway + i)}
		h := w.publicHost(r, g.name, firstGateway+i, ports...)
		// A gateway listens only on its private address, to which a cloud would translate the public one.
		const nat = "table ip nat { chain prerouting { type nat hook prerouting priority -100; ip daddr %s dnat to %s; }; }"
		h.Exec("nft", fmt.Sprintf(nat, h.Address(), g.address)).OK(w)
		g.advertised = h.Address() + ":7445"
		if r == w.east {
			g.advertised = w.balancer.host.Address() + ":7445"
		}
		if i == 0 {
			w.renewSVID(r, h, world.GatewayIdentity)
		}
		g.Process = w.daemon(h.EastWestGateway(world.Gateway{
			Name:       g.name,
			IP:         g.address,
			Advertise:  g.advertised,
			SVID:       r.svids[world.GatewayIdentity],
			EnvoyFlags: []string{"--drain-time-s", "5", "--concurrency", "2", "-l", "info"},
		}))
		r.gateways = append(r.gateways, g)
	}
}

func (r *region) killGateways() {
	for _, g := range r.gateways {
		g.Kill()
	}
}

// rollingRestart drains, stops and starts the gateways of the regions, one of each region at a time.
func (w *site) rollingRestart(regions ...*region) {
	began := time.Now()
	for i := range 2 {
		var drains sync.WaitGroup
		errs := make([]error, len(regions))
		for n, r := range regions {
			drains.Go(func() {
				errs[n] = r.gateways[i].Machine.Exec(w.Binary(), "gateway", "drain").Failure()
				r.gateways[i].End(syscall.SIGTERM, w.Patience)
			})
		}
		w.Cleanup(drains.Wait)
		for _, r := range regions {
			w.shows(r, "gateway "+r.gateways[i].name+" is draining")
		}
		drains.Wait()
		w.Must(errors.Join(errs...))
		w.restartDaemons()
		w.healthy()
	}
	w.recovers(time.Now())
	w.undisturbed(began, w.flows...)
}

// restartWithoutDraining is the negative control of rollingRestart.
func (w *site) restartWithoutDraining() {
	for _, r := range []*region{w.east, w.west} {
		began := time.Now()
		for _, g := range r.gateways {
			g.Kill()
			w.shows(r, "gateway "+g.name+" is unreachable")
			g.Restart()
			w.healthy()
		}
		if len(w.disruptions(began, w.flows...)) == 0 {
			w.Errorf("no call failed when the gateways of %s were killed, so the rolling restarts prove nothing", r.name)
		}
	}
	w.recovers(time.Now())
}
