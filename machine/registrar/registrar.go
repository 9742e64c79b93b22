// Package registrar keeps the services of a machine registered. It runs their checks, registers each endpoint when its
// checks first pass, and reports its health from then on. Package lease talks to the replicas.
package registrar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/callers"
	"github.com/federator/federator/machine/check"
	"github.com/federator/federator/machine/definition"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/machinetoken"
)

// addressInterval is how often the machine's addresses are read. It has none while it boots, and DHCP may change them.
const addressInterval = time.Second

// Leases is the part of a [lease.Client] that a registrar uses.
type Leases interface {
	Set([]lease.Registration) error
	SetFailures([]lease.Failure)
	Status() (lease.Status, <-chan struct{})
}

// Config holds the dependencies of a registrar.
type Config struct {
	Leases Leases
	Scope  machinetoken.Scope
	Checks check.Environment
	// Sidecar is the service account of the program's sidecar, and SidecarReady a further check. Both may be zero.
	Sidecar      string
	SidecarReady func(context.Context) error
	Log          *slog.Logger
	// Report is called with the status whenever it may have changed. It may be nil.
	Report func(Status)
	// Located is called with the address of each new endpoint, before its checks start. It may be nil.
	Located func(netip.Addr)
	// Watch is called with the endpoints whenever they are sent to Leases. It may be nil.
	Watch func([]callers.Endpoint)
	// Look reads the machine's addresses. The default is [interfaces.Look].
	Look func() (interfaces.Machine, error)
}

// Status is what keeps the endpoints from getting traffic. It is empty if nothing does.
type Status struct {
	// Failing has the reasons on this machine.
	Failing []string
	// Unpublished is the reason at the replicas.
	Unpublished string
	// Refused is set if only another token or another definition can help.
	Refused error
}

// Registrar registers the services of one process.
type Registrar struct {
	config Config
	// wake tells Run that services or the result of a check have changed.
	wake chan struct{}

	mu       sync.Mutex
	services []definition.Service

	// Only Run uses these.
	endpoints map[string]*endpoint // by the key of the service
	problems  map[string]error     // of the services that have no endpoint
	locations map[string]*location // of all services
	machine   interfaces.Machine   // as last seen
	sent      []lease.Registration
	announced bool // sent was logged as published
	refusal   string
	checks    sync.WaitGroup
}

// endpoint is a service that has an address, and whose checks run.
type endpoint struct {
	definition.Service
	address    netip.Addr
	stopChecks context.CancelFunc
	result     check.Result // guarded by the registrar's lock
	passed     bool         // the checks have all passed at some time, or it is a standby; guarded like result
}

// New returns a registrar without services.
func New(c Config) *Registrar {
	if c.Look == nil {
		c.Look = interfaces.Look
	}
	return &Registrar{config: c, wake: make(chan struct{}, 1), endpoints: map[string]*endpoint{}}
}

// Define replaces the services. An endpoint whose checks change keeps its health until they have a result.
func (r *Registrar) Define(services []definition.Service) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.services = services
	wait.Wake(r.wake)
}

// Run runs the checks until ctx ends. It does not withdraw the endpoints then. It reports whether it has ever registered one.
func (r *Registrar) Run(ctx context.Context) (registered bool) {
	defer r.checks.Wait()
	looks := time.NewTicker(addressInterval)
	defer looks.Stop()
	r.look()
	for {
		r.reconcile(ctx)
		_, leasesChanged := r.config.Leases.Status() // first, because send depends on the status
		status := r.send()
		registered = registered || len(r.sent) > 0
		leases, _ := r.config.Leases.Status()
		r.report(status, leases)
		if !r.awaitChange(ctx, leasesChanged, looks.C) {
			return registered
		}
	}
}

// awaitChange returns false when ctx ends.
func (r *Registrar) awaitChange(ctx context.Context, leasesChanged <-chan struct{}, looks <-chan time.Time) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-r.wake:
			return true
		case <-leasesChanged:
			return true
		case <-looks:
			if r.look() || len(r.problems) > 0 {
				return true
			}
		}
	}
}

// look reads the machine's addresses, and reports whether they have changed. After an error the last ones stay.
func (r *Registrar) look() (changed bool) {
	m, err := r.config.Look()
	if err != nil {
		r.config.Log.Debug("could not list the addresses of this machine", "error", err)
		return false
	}
	changed = !reflect.DeepEqual(m, r.machine)
	r.machine = m
	return changed
}

// reconcile starts and stops checks, so that the endpoints match the services.
func (r *Registrar) reconcile(ctx context.Context) {
	r.mu.Lock()
	services := r.services
	r.mu.Unlock()
	old, oldProblems := r.endpoints, r.problems
	r.endpoints, r.problems = map[string]*endpoint{}, map[string]error{}
	oldLocations := r.locations
	r.locations = map[string]*location{}
	taken := map[lease.Key]bool{}
	for _, s := range services {
		r.locations[s.Key()] = cmp.Or(oldLocations[s.Key()], &location{})
		e, err := r.endpointOf(s, old[s.Key()], taken)
		if err != nil {
			if before := oldProblems[s.Key()]; before == nil || before.Error() != err.Error() {
				r.config.Log.Error("a service cannot be registered", "service", s.Name, "error", err)
			}
			r.problems[s.Key()] = err
			continue
		}
		if e.stopChecks == nil || !reflect.DeepEqual(e.Checks, s.Checks) {
			r.startChecks(ctx, e, s)
		}
		e.Service = s
		r.endpoints[s.Key()] = e
	}
	for key, e := range old {
		if r.endpoints[key] == e {
			continue
		}
		e.stopChecks()
		if r.locations[key] == nil {
			r.config.Log.Info("withdrawing an endpoint that is no longer defined", "service", e.Name, "address", e.address)
		} else {
			r.config.Log.Warn("withdrawing an endpoint, because the machine's address has changed", "service", e.Name, "address", e.address)
		}
	}
}

// endpointOf returns the existing endpoint of a service, or a new one if there is none at its current address.
func (r *Registrar) endpointOf(s definition.Service, e *endpoint, taken map[lease.Key]bool) (*endpoint, error) {
	address, err := r.locations[s.Key()].update(s, r.config.Scope, r.machine)
	if err != nil {
		return nil, err
	}
	if e == nil || e.address != address {
		e = &endpoint{address: address}
		if r.config.Located != nil {
			r.config.Located(address)
		}
	}
	key := lease.Registration{Service: s.Name, Address: e.address, Ports: s.Ports}.Key()
	if taken[key] {
		return nil, fmt.Errorf("%s is defined twice", key)
	}
	taken[key] = true
	return e, nil
}

func (r *Registrar) startChecks(ctx context.Context, e *endpoint, s definition.Service) {
	if e.stopChecks != nil {
		e.stopChecks()
	}
	ctx, e.stopChecks = context.WithCancel(ctx)
	checks := lists.Map(s.Checks, func(c definition.Check) check.Check { return r.config.Checks.New(c, e.address) })
	if r.config.SidecarReady != nil {
		timing := catalog.Check{Interval: time.Second, HealthyThreshold: 1, UnhealthyThreshold: 2}
		checks = append(checks, check.Check{Name: "sidecar", Timing: timing, Eager: true, Once: r.config.SidecarReady})
	}
	r.checks.Go(func() {
		check.Run(ctx, checks, func(result check.Result) {
			if ctx.Err() == nil && result.Health != catalog.Unknown {
				r.noteResult(e, s.Name, result)
			}
		})
	})
}

func (r *Registrar) noteResult(e *endpoint, name catalog.ServiceName, result check.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch healthy := result.Health == catalog.Healthy; {
	case healthy && e.passed:
		r.config.Log.Info("the checks pass", "service", name)
	case healthy:
		e.passed = true
	case e.passed:
		r.config.Log.Warn("a check fails, and the endpoint is unhealthy", "service", name, "reason", result.Reason)
	default:
		r.config.Log.Info("waiting for a check to pass", "service", name, "reason", result.Reason)
	}
	e.result = result
	wait.Wake(r.wake)
}

// send gives the lease client the endpoints whose checks have passed at some time, if they have changed. It also
// says why services have no healthy endpoint.
func (r *Registrar) send() (status Status) {
	var registrations []lease.Registration
	var watched []callers.Endpoint
	var failures []lease.Failure
	leases, _ := r.config.Leases.Status()
	r.mu.Lock()
	for _, key := range slices.Sorted(maps.Keys(r.endpoints)) {
		e := r.endpoints[key]
		e.passed = e.passed || e.result.Health == catalog.Unhealthy && slices.Contains(leases.SingleWriters, e.Name)
		if e.result.Health != catalog.Healthy {
			status.Failing = append(status.Failing, fmt.Sprintf("the checks of %s (%s)", e.Name, cmp.Or(e.result.Reason, "no result yet")))
		}
		if e.passed {
			registrations = append(registrations, lease.Registration{
				Service: e.Name, Address: e.address, Ports: e.Ports, Zone: e.Zone, Weight: e.Weight,
				Sidecar: r.config.Sidecar, Health: e.result.Health,
			})
			watched = append(watched, callers.Endpoint{
				Registration:      registrations[len(registrations)-1],
				BehindNAT:         !e.address.IsLoopback() && !r.machine.Has(e.address),
				CommandsPerSecond: commandsPerSecond(e.Checks),
			})
		}
		if e.result.Health != catalog.Healthy {
			failures = append(failures, lease.Failure{
				Service: e.Name, Reason: cmp.Or(e.result.Reason, "no result yet"), Registered: e.passed, Refused: e.result.Refused,
			})
		}
	}
	for _, s := range r.services {
		if err := r.problems[s.Key()]; err != nil {
			failures = append(failures, lease.Failure{Service: s.Name, Reason: err.Error()})
		}
	}
	r.mu.Unlock()
	r.config.Leases.SetFailures(failures)
	for _, key := range slices.Sorted(maps.Keys(r.problems)) {
		status.Failing = append(status.Failing, fmt.Sprintf("%s (%v)", key, r.problems[key]))
		if errors.Is(r.problems[key], machinetoken.ErrNotAllowed) {
			status.Refused = r.problems[key]
		}
	}
	if reflect.DeepEqual(registrations, r.sent) {
		return status
	}
	if err := r.config.Leases.Set(registrations); err != nil {
		r.config.Log.Error("the services cannot be registered", "error", err)
		status.Refused = err
		return status
	}
	r.sent, r.announced = registrations, false
	if r.config.Watch != nil {
		r.config.Watch(watched)
	}
	return status
}

func commandsPerSecond(checks []definition.Check) (rate float64) {
	for _, c := range checks {
		if len(c.Command) > 0 {
			rate += 1 / c.Interval.Seconds()
		}
	}
	return rate
}

// report adds the replicas' answer to a status, and logs what is new about it.
func (r *Registrar) report(status Status, leases lease.Status) {
	refusal := ""
	if err := leases.Permanent(); err != nil {
		status.Refused, refusal = err, err.Error()
	}
	if refusal != "" && refusal != r.refusal {
		r.config.Log.Error("the replicas refuse the registration", "error", refusal)
	}
	r.refusal = refusal
	switch {
	case leases.Err != nil:
		status.Unpublished = fmt.Sprintf("a replica (%v)", leases.Err)
	case len(leases.Refused) > 0:
		status.Unpublished = fmt.Sprintf("the replicas to accept the endpoint (%v)", &leases.Refused[0])
	case !leases.Published:
		status.Unpublished = "the replicas to publish the endpoint"
	}
	if leases.Published && leases.Err == nil && !r.announced {
		r.announced = len(leases.Refused) == 0 || refusal != ""
		for _, sent := range r.sent {
			if r.announced && !slices.ContainsFunc(leases.Refused, func(no lease.Refusal) bool { return no.Key == sent.Key() }) {
				r.config.Log.Info("registered", "service", sent.Service, "endpoint", sent.Key().Endpoint, "health", sent.Health)
			}
		}
	}
	if r.config.Report != nil {
		r.config.Report(status)
	}
}
