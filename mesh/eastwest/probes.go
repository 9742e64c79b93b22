package eastwest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/wait"
)

// extraAttempts is the number of requests that are added to a path probe whose first request fails.
const extraAttempts = 3

// result describes one probe.
type result struct {
	outcome outcome
	took    time.Duration
	err     error
}

// probe runs one probe. It returns false if the result says nothing about the target.
func (m *Monitor) probe(ctx context.Context, timeout time.Duration, try func(context.Context) error) (r result, conclusive bool) {
	limited, cancel := wait.WithRunningTimeout(ctx, timeout, context.DeadlineExceeded)
	defer cancel()
	clock := wait.ClockOf(ctx)
	start := clock.Now()
	err := try(limited)
	r = result{outcome: failed, took: min(clock.Now()-start, timeout), err: err}
	switch {
	case err == nil:
		r.outcome = succeeded
	case errors.Is(err, tunnel.ErrDraining):
		r.outcome, r.err = draining, nil
	case limited.Err() != nil || errors.Is(err, context.DeadlineExceeded):
		r.took, r.err = timeout, fmt.Errorf("no answer in %v", timeout.Round(time.Millisecond))
	}
	return r, ctx.Err() == nil && !interfaces.IsLocalError(err)
}

// record applies a result, and reports whether the state has changed.
func (t *target) record(r result) (changed bool) {
	before := t.state
	t.health = t.fold(r.outcome, r.took)
	t.lastError = ""
	if r.err != nil {
		t.lastError = r.err.Error()
	}
	if t.state != before {
		t.since = time.Now()
	}
	return t.state != before
}

// untilNext waits for the next probe. One that took a whole interval is followed at once.
func untilNext(ctx context.Context, r result, interval time.Duration) bool {
	return r.took >= interval && ctx.Err() == nil || wait.Poll(ctx, interval)
}

func (m *Monitor) probeGateway(ctx context.Context, g *gateway) {
	defer g.client.Close()
	for {
		r, conclusive := m.probe(ctx, timeoutFor(m.rtts(g.id.region)...), g.client.Ready)
		if conclusive {
			m.recordGateway(ctx, g, r)
		}
		if !untilNext(ctx, r, probeEvery) {
			return
		}
	}
}

func (m *Monitor) recordGateway(ctx context.Context, g *gateway, r result) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	if r.outcome == failed {
		m.failures.gateway++
	}
	changed := g.record(r)
	m.reconcilePaths(ctx, g, m.catalog.Conditions().Topology)
	if !changed {
		return
	}
	log := m.log.With("gateway", g.id.region+"/"+g.id.name, "address", g.id.address)
	switch {
	case g.state != catalog.GatewayUnreachable:
		log.Info("a gateway is " + string(g.state))
	case g.drained:
		log.Info("a gateway has stopped after draining")
	default:
		log.Warn("a gateway is unreachable", "error", g.lastError)
	}
	m.publish()
}

func (m *Monitor) probePath(ctx context.Context, g *gateway, region string, p *target) {
	for {
		timeout := m.pathTimeout(g.id.region, region)
		r, conclusive := m.probe(ctx, timeout, func(ctx context.Context) error { return tryPath(ctx, g.client, region, timeout) })
		m.mu.Lock()
		// A path through a gateway that does not answer is not to blame.
		if conclusive && ctx.Err() == nil && (r.outcome == succeeded || g.failures == 0) {
			m.recordPath(g, region, p, r)
		}
		interval := m.pathEvery
		if p.changing() {
			interval = probeEvery
		}
		m.mu.Unlock()
		if !untilNext(ctx, r, interval) {
			return
		}
	}
}

func (m *Monitor) recordPath(g *gateway, region string, p *target, r result) {
	if r.outcome == failed {
		m.failures.path++
	}
	wasDown := p.state == catalog.GatewayUnreachable
	if !p.record(r) {
		return
	}
	if p.state == catalog.GatewayUnreachable {
		m.log.Warn("a gateway does not reach a region", "gateway", g.id.region+"/"+g.id.name, "peer", region, "error", p.lastError)
	} else if wasDown {
		m.log.Info("a gateway reaches a region", "gateway", g.id.region+"/"+g.id.name, "peer", region)
	}
	m.publish()
}

// tryPath succeeds if any gateway of the region answers. The local gateway spreads requests over the
// remote ones, so a request that fails or is slow is followed by several at once.
func tryPath(ctx context.Context, client Client, region string, timeout time.Duration) (err error) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, 1+extraAttempts)
	pending := 0
	send := func(n int) {
		for range n {
			pending++
			attempts.Go(func() { results <- client.Path(ctx, region) })
		}
	}
	send(1)
	slow := time.NewTimer(timeout / 3)
	defer slow.Stop()
	select {
	case err = <-results:
		pending--
		if err == nil {
			return nil
		}
	case <-slow.C:
	}
	for send(extraAttempts); pending > 0; pending-- {
		if err = <-results; err == nil {
			return nil
		}
	}
	return err
}

// pathTimeout returns the timeout of a probe of a region through a gateway of the region via.
func (m *Monitor) pathTimeout(via, region string) time.Duration {
	if pool := m.catalog.Conditions().Topology.PoolOf(region); pool != nil {
		region = pool.Region
	}
	return timeoutFor(m.rtts(via, region)...)
}

// rtts returns the round-trip times to those of the regions that are not this replica's own.
func (m *Monitor) rtts(regions ...string) (rtts []time.Duration) {
	cond := m.catalog.Conditions()
	for _, region := range regions {
		if region == cond.Region {
			continue
		}
		rtt := cond.RTT[region]
		rtt = cmp.Or(rtt, cond.Distances[cond.Region][region])
		rtts = append(rtts, rtt)
	}
	return rtts
}
