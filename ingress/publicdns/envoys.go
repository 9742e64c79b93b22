package publicdns

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/source/probe"
)

const (
	// checkTimeout ends a check before the next round.
	checkTimeout = 900 * time.Millisecond
	// maxUnansweredChecks is how many checks in a row a ready Envoy may leave unanswered.
	maxUnansweredChecks = 2
	// forgetAfter is how long an Envoy stays known while it is neither connected nor ready.
	forgetAfter = time.Minute
	// replacedFor is how long the former registration of an Envoy stays known. Its addresses are unhealthy meanwhile,
	// which gossip spreads faster than their removal, and also without a quorum.
	replacedFor = 5 * time.Second
	// maxEnvoys limits the Envoys that are tracked for one Gateway.
	maxEnvoys = 100
)

// Envoy is one Envoy of a Gateway.
type Envoy struct {
	Gateway traffic.Name
	// Status is the address of its readiness check.
	Status netip.AddrPort
	// Address is where clients reach it, unless its Gateway has addresses. SecondAddress is of the other family, or invalid.
	Address, SecondAddress netip.Addr
	// Advertised is true if the operator has stated these addresses. They then replace those of its Gateway.
	Advertised bool
	// Listeners is where replicas reach its listeners. It may be invalid.
	Listeners netip.Addr
}

// Connection is an Envoy that has an xDS stream.
type Connection struct {
	Envoy
	// UnloadedSecrets are the SDS secrets that it has not accepted.
	UnloadedSecrets []string
}

// outcome is the result of one readiness check.
type outcome int

const (
	unanswered outcome = iota
	ready
	// unready means that nothing listens, or something else than an Envoy.
	unready
	// draining means that it answers, and wants no clients. That is also the case while it waits for its configuration.
	draining
)

// envoyState is what is known about the health of an Envoy.
type envoyState struct {
	healthy, draining bool
	// answered is true once a check has reached it. Until then a firewall may be in the way.
	answered         bool
	unansweredChecks int
	lastAlive        time.Time
	// since is when it became known.
	since time.Time
	// unloadedSecrets are those of its last connection.
	unloadedSecrets []string
}

// after returns the state after a check. An Envoy serves without a replica, so its xDS stream counts only
// as long as checks have never reached it.
func (s envoyState) after(result outcome, connected bool, now time.Time) envoyState {
	s.draining = result == draining || s.draining && result == unanswered
	switch {
	case result == ready || result == draining:
		s.healthy = result == ready
		s.answered = true
		s.unansweredChecks = 0
	case !s.answered:
		s.healthy = connected
	case result == unready:
		s.healthy = false
	default:
		s.unansweredChecks++
		s.healthy = s.healthy && s.unansweredChecks <= maxUnansweredChecks
	}
	if s.healthy || connected {
		s.lastAlive = now
	}
	return s
}

// fleet tracks the Envoys of all Gateways. One goroutine uses it.
type fleet struct {
	check  func(context.Context, netip.AddrPort) outcome
	states map[traffic.Name]map[Envoy]envoyState
}

// update checks all known Envoys once, and reports whether one has come, gone or changed its health.
func (f *fleet) update(ctx context.Context, connections []Connection, now time.Time) (changed bool) {
	connected := map[Envoy]*Connection{}
	for i, c := range connections {
		connected[c.Envoy] = &connections[i]
		changed = f.add(c.Envoy, now) || changed
	}
	current := f.currentAtEachPort(connected)
	results := probe.Round(ctx, checkTimeout, slices.Collect(maps.Keys(current)), f.check)
	for gateway, states := range f.states {
		for e, before := range states {
			connection := connected[e]
			next := before.after(results[e.Status], connection != nil, now)
			remembered := forgetAfter
			if current[e.Status] != e {
				next = envoyState{answered: before.answered, since: before.since, lastAlive: before.lastAlive}
				remembered = replacedFor
			}
			if connection != nil {
				next.unloadedSecrets = connection.UnloadedSecrets
			}
			changed = changed || next.healthy != before.healthy || next.draining != before.draining ||
				!slices.Equal(next.unloadedSecrets, before.unloadedSecrets)
			states[e] = next
			if connection == nil && now.Sub(next.lastAlive) > remembered {
				delete(states, e)
				changed = true
			}
		}
		if len(states) == 0 {
			delete(f.states, gateway)
		}
	}
	return changed
}

// currentAtEachPort returns the Envoy that answers at each status port. An Envoy that is restarted with another
// address or Gateway keeps that port, so its checks must not count for what it was before. The stream of a machine that
// has lost its power stays open for a while, so the newer of two connected ones counts.
func (f *fleet) currentAtEachPort(connected map[Envoy]*Connection) map[netip.AddrPort]Envoy {
	outranks := func(a, b Envoy) bool {
		x, y := f.states[a.Gateway][a], f.states[b.Gateway][b]
		switch {
		case (connected[a] == nil) != (connected[b] == nil):
			return connected[a] != nil
		case !x.lastAlive.Equal(y.lastAlive) && connected[a] == nil:
			return x.lastAlive.After(y.lastAlive)
		case !x.since.Equal(y.since):
			return x.since.After(y.since)
		}
		return a.Address.Less(b.Address)
	}
	current := map[netip.AddrPort]Envoy{}
	for _, states := range f.states {
		for e := range states {
			if other, taken := current[e.Status]; !taken || outranks(e, other) {
				current[e.Status] = e
			}
		}
	}
	return current
}

func (f *fleet) add(e Envoy, now time.Time) (added bool) {
	if _, known := f.states[e.Gateway][e]; known || len(f.states[e.Gateway]) >= maxEnvoys || !isRoutable(e.Status.Addr()) {
		return false
	}
	if f.states[e.Gateway] == nil {
		f.states[e.Gateway] = map[Envoy]envoyState{}
	}
	f.states[e.Gateway][e] = envoyState{since: now}
	return true
}

// isRoutable is false for link-local addresses, among others.
func isRoutable(a netip.Addr) bool { return a.IsGlobalUnicast() || a.IsLoopback() }

// checkReadiness asks an Envoy's status port. It uses no proxy, and follows no redirect.
func checkReadiness(ctx context.Context, at netip.AddrPort) outcome {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+at.String()+ingress.ReadyPath, nil)
	if err != nil {
		return unanswered
	}
	transport := &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: 16 << 10}
	response, err := transport.RoundTrip(request)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return unready
	}
	if err != nil {
		return unanswered
	}
	_ = response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return ready
	case http.StatusServiceUnavailable:
		return draining
	}
	return unready
}
