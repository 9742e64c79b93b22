// Package check runs the health checks of a service on the service's own machine.
package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/definition"
	"github.com/federator/federator/source/probe"
)

const (
	// startInterval is the longest pause between the attempts of a network check that has never passed.
	startInterval = 250 * time.Millisecond
	// A check that keeps failing reports a new reason after a pause, which doubles from firstReasonPause to
	// maxReasonPause. A reason may be different each time, as the output of a command often is.
	firstReasonPause = time.Second
	maxReasonPause   = 5 * time.Minute
)

// Check is a check that is ready to run.
type Check struct {
	Name string
	// Timing has the interval and the thresholds.
	Timing catalog.Check
	// Eager shortens the interval until the check first passes.
	Eager bool
	// Once returns nil if the check passes now. It is not called concurrently.
	Once func(context.Context) error
}

// Environment is how checks run on this machine.
type Environment struct {
	// Env and User are those of commands. User is nil for the user of this process.
	Env  []string
	User *syscall.Credential
	// TTLFile is the file of TTL checks that name none.
	TTLFile string
	// Since is when the program started, or zero if that is unknown. Earlier renewals of a TTL do not count.
	Since time.Time
	// Loopback makes network checks connect to the loopback address of the endpoint's family, unless they name an address.
	Loopback bool
	// Bypass is nil unless the program has a sidecar.
	Bypass Bypass
}

// Bypass lets checks reach a program without passing its sidecar, whose policies would refuse them.
type Bypass interface {
	// DialCheck connects as [net.Dialer.DialContext] does, and StartCheck starts a command.
	DialCheck(ctx context.Context, network, address string) (net.Conn, error)
	StartCheck(*exec.Cmd) error
}

// New prepares a check of an endpoint at an address.
func (e Environment) New(c definition.Check, endpoint netip.Addr) Check {
	out := Check{Name: c.String(), Timing: c.Check, Eager: c.IsNetwork()}
	switch {
	case len(c.Command) > 0:
		out.Once = func(ctx context.Context) error { return e.runCommand(ctx, c) }
	case c.TTL > 0:
		t := &ttl{path: c.File, ttl: c.TTL, since: e.Since}
		t.path = cmp.Or(t.path, e.TTLFile)
		out.Once = func(context.Context) error { return t.check(time.Now()) }
	default:
		switch {
		case c.Address.IsValid():
			endpoint = c.Address
		case e.Loopback && endpoint.Is4():
			endpoint = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		case e.Loopback:
			endpoint = netip.IPv6Loopback()
		}
		checker := probe.NewChecker()
		if e.Bypass != nil {
			checker.Dial = e.Bypass.DialCheck
		}
		target := probe.Target{Address: netip.AddrPortFrom(endpoint, c.Number).String(), Check: c.Check}
		out.Once = func(ctx context.Context) error { return checker.Once(ctx, target) }
	}
	return out
}

// Result is the combined state of an endpoint's checks.
type Result struct {
	// Health is unknown until every check has a result. It is degraded during the pause after a refusal; see [probe.FoldError].
	Health catalog.Health
	// Reason names a check that fails, and says why.
	Reason string
	// Refused is true if its connection was refused.
	Refused bool
}

// Run runs the checks until ctx ends, and reports each change of their combined health. Calls of report do not overlap.
func Run(ctx context.Context, checks []Check, report func(Result)) {
	var mu sync.Mutex
	var last Result
	results := make([]Result, len(checks))
	publish := func() {
		if now := combine(results); now != last {
			last = now
			report(now)
		}
	}
	publish()
	var running sync.WaitGroup
	for i, c := range checks {
		running.Go(func() {
			c.run(ctx, func(r Result) {
				mu.Lock()
				defer mu.Unlock()
				results[i] = r
				publish()
			})
		})
	}
	running.Wait()
}

func combine(results []Result) Result {
	all := Result{Health: catalog.Healthy}
	for _, r := range results {
		switch {
		case r.Health == catalog.Unhealthy:
			return r
		case r.Health != catalog.Healthy && all.Health != catalog.Unknown:
			all = r
		}
	}
	return all
}

// run reports each change of one check, and of why it fails. Its first success counts at once, so that a program's start is not delayed.
func (c Check) run(ctx context.Context, report func(Result)) {
	var state probe.State
	passed := false
	var reason string // empty unless the check is unhealthy
	var reported time.Time
	var pause time.Duration
	for {
		err := c.Once(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil && !passed {
			state, passed = probe.State{}, true
		}
		changed := false
		refused := errors.Is(err, syscall.ECONNREFUSED)
		if !probe.IsInconclusive(err) {
			state, changed = probe.FoldError(state, err, &c.Timing, time.Now())
		}
		latest := fmt.Sprintf("%s: %v", c.Name, err)
		switch {
		case changed && err == nil:
			reason = ""
			pause = 0
			report(Result{Health: catalog.Healthy})
		case changed, err != nil && reason != "" && reason != latest && time.Since(reported) >= pause:
			reason = latest
			reported = time.Now()
			pause = wait.Backoff(pause, firstReasonPause, maxReasonPause)
			report(Result{Health: state.Health, Reason: reason, Refused: refused})
		}
		interval := c.Timing.Interval
		if c.Eager && !passed {
			interval = min(interval, startInterval)
		}
		if now := time.Now(); !wait.For(ctx, state.NextProbe(&c.Timing, now, now.Add(interval)).Sub(now)) {
			return
		}
	}
}
