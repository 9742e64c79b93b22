package machine

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/internal/host/systemd"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/callers"
	"github.com/federator/federator/machine/definition"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/machine/program"
	"github.com/federator/federator/machine/registrar"
	"github.com/federator/federator/machine/rescue"
	"github.com/federator/federator/peering/machinetoken"
)

const (
	// replicaTimeout is how long the start and the end of a program wait for the replicas.
	replicaTimeout = 5 * time.Second
	// drainMargin is added to the DNS TTL, for the withdrawal to reach other regions and xDS clients.
	drainMargin = time.Second
	// leastCacheTime is how long some caches keep an answer with a shorter TTL. CoreDNS's does by default.
	leastCacheTime = 5 * time.Second
	// javaCacheTime is how long a JVM keeps an address, with the time that its resolver may have kept it before.
	javaCacheTime = 32 * time.Second
	// maxDefaultDrain covers that, and stays within a service manager's stop timeout.
	maxDefaultDrain = 40 * time.Second
	// maxContainerDrain leaves the program 4 s of the 10 s after which Docker kills a container.
	maxContainerDrain = 6 * time.Second
	// lastServerDrain is that of a service's last server. In a rolling restart, the previous one may be about to register again.
	lastServerDrain = 2 * time.Second
	// refreshInterval is the least time between two requests for the region's roots.
	refreshInterval = 2 * time.Hour
)

// session is the registration of one command, from redeeming the token to withdrawing the endpoints.
//
// The commands run and register call start, and later drain and withdraw. In between, a registrar runs the health checks, and a lease
// client keeps the healthy endpoints registered at the replicas. The session also tells systemd (manager) when it is ready.
type session struct {
	enrollment registrar.Enrollment
	// config is completed by register, once the token is redeemed.
	config   registrar.Config
	services []definition.Service
	// directory (--dir) replaces services if it is set. A failing or refused service then neither delays nor ends the command.
	directory         *definition.Directory
	log               *slog.Logger
	manager           *systemd.Manager
	hasServiceManager bool

	// machine is nil until the token is redeemed.
	machine *machinetoken.Machine
	// refused gets the reason if the replicas refuse the machine before it has ever been registered.
	refused chan error

	// start and its goroutine write these without a lock. Call stopChecks before reading the others.
	stopChecks, stopLeases func()
	leases                 *lease.Client
	callers                *callers.Monitor
	registered             bool // an endpoint was registered at some time, so clients may need to move

	// rescuer is nil unless the command has a program that connects without a sidecar.
	rescuer *rescue.Rescuer
	// crash is set before withdraw is called, if the program has failed.
	crash string

	mu               sync.Mutex
	status           registrar.Status // what the endpoints wait for: Failing on this machine, Unpublished at the replicas
	ready            bool             // systemd has been told that the service is ready
	everPublished    bool             // after that, a refusal no longer ends the command
	replicasTimedOut bool             // replicaTimeout has passed since start
	ended            bool             // the stop has begun
}

func (a *app) newSession(f *sharedFlags, services []definition.Service, log *slog.Logger) (*session, error) {
	enrollment, err := a.enrollment(f, log)
	s := &session{enrollment: enrollment, services: services, log: log, manager: systemd.Of(a.Env), refused: make(chan error, 1)}
	s.hasServiceManager = a.Env("NOTIFY_SOCKET") != ""
	// Programs and check commands get neither the token, nor the service manager's socket, which accepts only this process.
	s.config.Checks.Env = program.Without(os.Environ(), joinVariable, stateVariable, "NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC")
	return s, err
}

// enroll waits for the machine's credential until ctx ends.
func (s *session) enroll(ctx context.Context) error {
	return explainNoToken(wait.Retry(ctx, s.log, "redeem the machine's token", registrar.IsTemporary, func() error {
		m, err := s.enrollment.Open(ctx)
		if err == nil {
			s.machine = m
		}
		return err
	}))
}

// verify fails if the token is refused, or does not allow the services. It does not fail if no replica answers soon.
func (s *session) verify(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	if err := s.enroll(limited); err != nil {
		if registrar.IsTemporary(err) {
			return nil
		}
		return err
	}
	for _, service := range s.services {
		if _, err := s.address(ctx, service); errors.Is(err, machinetoken.ErrNotAllowed) && ctx.Err() == nil {
			s.reportNotAllowed(ctx, service, err)
			return err
		}
	}
	return nil
}

// reportNotAllowed tells the replicas why the command gives up, because only this machine's log would show it otherwise.
func (s *session) reportNotAllowed(ctx context.Context, service definition.Service, reason error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	client := lease.New(lease.Config{Machine: s.machine, Log: slog.New(slog.DiscardHandler), Learned: s.machine.Learn})
	client.SetFailures([]lease.Failure{{Service: service.Name, Reason: reason.Error(), NotAllowed: true}})
	defer inBackground(ctx, func(ctx context.Context) { _ = client.Run(ctx) })() // it ends only with ctx
	if err := client.Wait(ctx); err != nil {
		s.log.Debug("could not tell the replicas that the token does not allow the endpoint", "error", err)
	}
}

// address returns the address of a service's endpoint. Under a service manager it waits until ctx ends for the machine to
// get one, because a unit can start before DHCP has finished.
func (s *session) address(ctx context.Context, service definition.Service) (address netip.Addr, err error) {
	scope := s.machine.Scope()
	mayAppear := s.hasServiceManager && !service.Address.IsValid() && scope.AllowsService(service.Name) == nil
	err = wait.Retry(ctx, s.log, "find the endpoint's address", func(error) bool { return mayAppear }, func() error {
		address, err = registrar.Address(service, scope)
		if err != nil && mayAppear {
			_ = s.manager.Waiting([]string{"an address in " + strings.Join(scope.CIDRTexts(), ", ")}) // the status is only informational
		}
		return err
	})
	return address, err
}

// start registers the services in the background, until withdraw is called.
func (s *session) start(ctx context.Context) {
	ctx = context.WithoutCancel(ctx)
	s.stopLeases = func() {}
	if len(s.services) == 0 && s.directory == nil { // the program is only a client
		s.stopChecks = inBackground(ctx, func(ctx context.Context) {
			if s.awaitCredential(ctx) {
				lease.Watch(ctx, s.leaseConfig())
			}
		})
		s.report(registrar.Status{})
		return
	}
	waitingFor := registrar.Status{Unpublished: "a replica"}
	if s.machine != nil { // the checks begin now; with an unredeemed token they cannot, and must not delay readiness
		waitingFor.Failing = []string{"the checks"}
	}
	s.report(waitingFor)
	readyTimer := time.AfterFunc(replicaTimeout, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.replicasTimedOut = true
		s.notifyManager()
	})
	stop := inBackground(ctx, func(checking context.Context) { s.register(ctx, checking) })
	s.stopChecks = func() {
		readyTimer.Stop()
		stop()
	}
}

// inBackground runs a function until the returned one is called, which also waits for it.
func inBackground(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// awaitCredential redeems the token if no replica answered at the start. It returns false after a refusal, or when ctx ends.
func (s *session) awaitCredential(ctx context.Context) bool {
	if s.machine != nil {
		return true
	}
	err := s.enroll(ctx)
	if err != nil && ctx.Err() == nil {
		s.refuse(err)
	}
	return err == nil
}

func (s *session) leaseConfig() lease.Config {
	return lease.Config{Machine: s.machine, Log: s.log, Learned: s.machine.Learn, Refresh: s.machine.Refresh, Rescuer: s.rescuer}
}

// register runs the checks until checking ends. The lease client outlives them, to withdraw the endpoints.
func (s *session) register(ctx, checking context.Context) {
	if !s.awaitCredential(checking) {
		return
	}
	s.leases = lease.New(s.leaseConfig())
	s.callers = callers.NewMonitor(s.leases, s.log)
	s.stopLeases = inBackground(ctx, func(ctx context.Context) {
		defer inBackground(ctx, s.callers.Run)()
		_ = s.leases.Run(ctx) // it ends only with ctx
	})
	defer inBackground(checking, s.refreshPins)()
	config := s.config
	config.Leases = s.leases
	config.Scope = s.machine.Scope()
	config.Log = s.log
	config.Report = s.report
	config.Watch = s.callers.Watch
	r := registrar.New(config)
	r.Define(s.services)
	if s.directory != nil {
		defer inBackground(checking, func(ctx context.Context) { s.directory.Watch(ctx, s.log, r.Define) })()
	}
	s.registered = r.Run(checking)
}

// refreshPins keeps the stored root key hashes current, so that the next start need not verify a long series of rotations.
func (s *session) refreshPins(ctx context.Context) {
	for wait.For(ctx, refreshInterval+rand.N(refreshInterval)) {
		if err := s.machine.Refresh(ctx); err != nil {
			s.log.Debug("could not refresh the pins of the roots", "error", err)
		}
	}
}

func (s *session) refuse(err error) {
	select {
	case s.refused <- err:
	default:
	}
}

func (s *session) report(status registrar.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = status
	published := len(status.Failing) == 0 && status.Unpublished == ""
	s.everPublished = s.everPublished || published
	if status.Refused != nil && !s.everPublished && s.directory == nil {
		s.refuse(status.Refused)
	}
	s.notifyManager()
}

// notifyManager reports the status to systemd. The service is ready when its endpoint is published. An outage of the
// replicas must not fail its start, so passing checks are enough after replicaTimeout. The caller must hold the lock.
func (s *session) notifyManager() {
	if s.ended {
		return
	}
	waiting := append([]string{}, s.status.Failing...)
	if s.status.Unpublished != "" {
		waiting = append(waiting, s.status.Unpublished)
	}
	var err error
	readyAnyway := s.directory != nil || s.replicasTimedOut && len(s.status.Failing) == 0
	if !s.ready && len(waiting) > 0 && readyAnyway {
		s.ready = true
		err = s.manager.Waiting(nil) // waiting for nothing means ready
	}
	s.ready = s.ready || len(waiting) == 0
	if err = errors.Join(err, s.manager.Waiting(waiting)); err != nil {
		s.log.Warn("could not notify the service manager", "error", err)
	}
}

// beginStop ends the checks. It may be called again.
func (s *session) beginStop() {
	s.mu.Lock()
	repeated := s.ended
	s.ended = true
	s.mu.Unlock()
	if !repeated {
		_ = s.manager.Stopping() // the status is only informational
		s.stopChecks()
	}
}

// drain makes the endpoints the last resort of their services, and waits for a fixed time or until ctx ends. A negative time
// selects the default, which depends on the clients.
func (s *session) drain(ctx context.Context, fixed time.Duration) {
	s.beginStop()
	if !s.registered {
		return
	}
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	s.leases.SetFailures(nil)
	endpoints, err := s.leases.Drain()
	err = errors.Join(err, s.leases.Wait(limited))
	least := fixed
	limit := maxDefaultDrain
	if program.IsEntryPoint() {
		limit = maxContainerDrain
	}
	if fixed < 0 {
		status, _ := s.leases.Status()
		least = min(max(status.TTL, leastCacheTime)+drainMargin, limit)
	}
	moved := began.Add(least) // without a confirmation, the wait for the replicas counts toward the drain
	switch {
	case err != nil && ctx.Err() != nil:
		s.log.Warn("not waiting for the replicas to confirm the withdrawal; they remove the endpoint when its lease ends at the latest")
	case err != nil:
		s.log.Warn("the replicas have not confirmed the withdrawal; they remove the endpoint when its lease ends", "error", err)
	default:
		s.log.Info("withdrawn", "drain", least)
		moved = time.Now().Add(least)
	}
	if fixed < 0 {
		s.awaitClients(ctx, endpoints, moved, began.Add(limit))
	} else {
		wait.For(ctx, time.Until(moved))
	}
}

// awaitClients waits until the clients of some endpoints should have moved, and from then on while any still opens connections.
func (s *session) awaitClients(ctx context.Context, endpoints int, moved, deadline time.Time) {
	var explained sync.Once
	for began := time.Now(); ; {
		status, _ := s.leases.Status()
		connecting := s.callers.StillConnecting(status.Last, time.Since(began) < javaCacheTime)
		switch now := time.Now(); {
		case len(status.Last) >= endpoints && now.Sub(began) >= lastServerDrain:
			s.log.Info("not waiting for clients, because they have no other endpoint to move to")
			return
		case len(connecting) == 0 && (now.After(moved) || now.After(deadline)):
			return
		case now.After(deadline):
			s.log.Warn("stopping although clients still connect; they have not resolved the name again",
				"clients", connecting[:min(len(connecting), 10)])
			return
		case now.After(moved):
			explained.Do(func() {
				s.log.Info("waiting for clients that may have cached the address", "clients", connecting[:min(len(connecting), 10)])
			})
		}
		if !wait.For(ctx, 50*time.Millisecond) {
			return
		}
	}
}

// withdraw ends the registration, and waits briefly for the replicas to confirm that.
func (s *session) withdraw(ctx context.Context) {
	s.beginStop()
	defer s.stopLeases()
	if s.leases == nil || !s.registered && s.crash == "" { // the replicas have nothing to learn
		return
	}
	ctx, cancel := context.WithTimeout(ctx, exitTimeout)
	defer cancel()
	s.leases.SetFailures(s.crashes())
	if err := errors.Join(s.leases.Set(nil), s.leases.Wait(ctx)); err != nil && s.registered {
		s.log.Warn("the replicas have not confirmed the stop; they remove the endpoint when its lease ends", "error", err)
	}
}

// crashes returns what to tell the replicas about the end of the program.
func (s *session) crashes() (failures []lease.Failure) {
	if s.crash == "" {
		return nil
	}
	for _, service := range s.services {
		failures = append(failures, lease.Failure{Service: service.Name, Reason: s.crash, Crashed: true})
	}
	return failures
}
