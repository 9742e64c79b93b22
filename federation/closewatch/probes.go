package closewatch

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/source/probe"
)

// samples is how many endpoints are probed in a round.
const samples = 3

// probes connects to some endpoints in use. Such a connection never reaches the endpoint's program; see [probe.PrepareSocket].
type probes struct {
	watcher *Watcher
	region  string
	running *sync.WaitGroup
	results chan result
	// targets are the latest samples that have a proof, the oldest first. One may be there several times.
	targets []*target
}

type target struct {
	probe.Target
	proof probe.Proof
	// service is the name under which it was last used, and used is when.
	service catalog.ServiceName
	used    time.Time
	// refused is when the latest probe began that it has refused.
	refused time.Time
}

type result struct {
	target *target
	began  time.Time
	err    error
}

// add samples an available endpoint of a service, and proves it.
func (p *probes) add(ctx context.Context, name catalog.ServiceName) {
	picked, found := p.pick(name)
	if !found {
		return
	}
	t := &target{Target: picked, service: name, used: time.Now()}
	if i := slices.IndexFunc(p.targets, func(old *target) bool { return old.Target == picked && old.service == name }); i >= 0 {
		p.targets[i].used = t.used
		p.keep(p.targets[i])
	} else {
		p.probe(ctx, t)
	}
}

// keep adds a proven target. It replaces one whose service has a later sample if it can, so that a busy service leaves room for others.
func (p *probes) keep(t *target) {
	p.targets = slices.DeleteFunc(p.targets, func(old *target) bool { return time.Since(old.used) > idleAfter })
	p.targets = append(p.targets, t)
	if len(p.targets) <= samples {
		return
	}
	replaced := 0
	for i, old := range p.targets {
		if slices.ContainsFunc(p.targets[i+1:], func(later *target) bool { return later.service == old.service }) {
			replaced = i
			break
		}
	}
	p.targets = slices.Delete(p.targets, replaced, replaced+1)
}

// services returns those that have a target.
func (p *probes) services() (names []catalog.ServiceName) {
	for _, t := range p.targets {
		names = lists.AppendNew(names, t.service)
	}
	return names
}

// detour returns the detour that the failure of all targets would justify. One service can fail by itself, as in a redeploy, so it
// takes two to speak for the region.
func (p *probes) detour() catalog.Detour {
	services := p.services()
	if len(services) == 1 {
		return catalog.Detour{Around: true, Only: services[0]}
	}
	return catalog.Detour{Around: len(services) > 0}
}

func (p *probes) pick(name catalog.ServiceName) (t probe.Target, found bool) {
	s := p.watcher.Catalog.Service(name)
	if s == nil {
		return t, false
	}
	var set *catalog.EndpointSet
	index, seen := 0, 0
	for _, b := range locality.AllBackends(s) {
		if b.Region != p.region || !b.Set.HasTCPPort() {
			continue
		}
		for i, h := range b.Health {
			if !h.Available() {
				continue
			}
			if seen++; rand.IntN(seen) == 0 {
				set, index = b.Set, i
			}
		}
	}
	if set == nil {
		return t, false
	}
	return probe.DefaultTarget(set, &set.Endpoints[index]), true
}

// start begins a round of probes.
func (p *probes) start(ctx context.Context) {
	for i, t := range p.targets {
		if !slices.Contains(p.targets[:i], t) {
			p.probe(ctx, t)
		}
	}
}

func (p *probes) probe(ctx context.Context, t *target) {
	began, where := time.Now(), t.Target
	p.running.Go(func() {
		err := p.watcher.Probe(ctx, p.region, where)
		select {
		case p.results <- result{t, began, err}:
		case <-ctx.Done():
		}
	})
}

// note records a result, and reports whether a proven target has refused.
func (p *probes) note(r result) (refused bool) {
	wasProven := r.target.proof.Holds()
	switch {
	case !r.target.proof.Note(r.err): // after a fault on this machine, it is sampled and proven again
		p.targets = slices.DeleteFunc(p.targets, func(t *target) bool { return t == r.target })
	case !wasProven:
		p.keep(r.target)
	case errors.Is(r.err, syscall.ECONNREFUSED):
		r.target.refused = r.began
		return true
	}
	return false
}

// allRefuseSince reports whether there are targets, and each has refused a probe that began after a given time.
func (p *probes) allRefuseSince(since time.Time) bool {
	return len(p.targets) > 0 && !slices.ContainsFunc(p.targets, func(t *target) bool { return !t.refused.After(since) })
}
