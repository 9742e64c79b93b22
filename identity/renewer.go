package identity

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/internal/wait"
)

// Timing of renewal.
const (
	// wakeEvery limits how long the renewer sleeps. After a machine was suspended, its wall clock
	// is far ahead of its timers.
	wakeEvery = 30 * time.Second
	// attemptTimeout limits one renewal.
	attemptTimeout = 30 * time.Second

	minRetryDelay = 500 * time.Millisecond
	maxRetryDelay = time.Minute
)

// RenewFunc gets a certificate request signed, and returns the leaf, the intermediate and the root in DER. A voter signs
// with its own [Intermediate], and other replicas ask a voter of their region.
type RenewFunc func(ctx context.Context, request []byte) (chain [][]byte, err error)

// Renewer renews the certificate of a [Source] before it expires. Set its fields and call Run.
type Renewer struct {
	Source   *Source
	Verifier *Verifier
	// ID, DNSNames and IPs are the names to request.
	ID       ID
	DNSNames []string
	IPs      []net.IP
	Renew    RenewFunc
	// Now is the wall clock; Jitter returns numbers in [0, 1).
	Now     func() time.Time
	Jitter  func() float64
	Logger  *slog.Logger
	Metrics *RenewerMetrics

	mu    sync.Mutex
	state RenewerState
	due   dueTime
}

// RenewerState is the state of renewal, as the status and check commands show it.
type RenewerState struct {
	// NotBefore and NotAfter bound the certificate in use; zero if there is none.
	NotBefore, NotAfter time.Time
	// Life is the lifetime of that certificate, without the backdating.
	Life time.Duration
	// RenewAt is when it will be renewed.
	RenewAt time.Time
	// Failures counts attempts since the last success; LastError is the latest.
	Failures  int
	LastError error
}

// RenewerMetrics are the Prometheus metrics of a renewer.
type RenewerMetrics struct {
	notAfter prometheus.Gauge
	renewals *prometheus.CounterVec
}

// NewRenewerMetrics registers the metrics; reg may be nil.
func NewRenewerMetrics(reg prometheus.Registerer) *RenewerMetrics {
	m := &RenewerMetrics{
		notAfter: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "federator_identity_svid_not_after_seconds",
			Help: "When this replica's certificate expires, in seconds since the Unix epoch; 0 without one.",
		}),
		renewals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "federator_identity_renewals_total",
			Help: "Attempts to renew this replica's certificate, by result (ok, error).",
		}, []string{"result"}),
	}
	if reg != nil {
		reg.MustRegister(m.notAfter, m.renewals)
	}
	return m
}

// Run renews at about half of each certificate's life until ctx ends, and at once if there is none or it is not valid now. Failures
// are retried with growing pauses. It always returns nil.
func (r *Renewer) Run(ctx context.Context) error {
	var pause time.Duration
	for {
		left := r.untilDue()
		if left <= 0 {
			_ = r.RenewNow(ctx) // RenewNow logs and records its error
			left = r.untilDue()
		}
		// If renewal is still due, either the attempt failed, or this clock runs so far ahead that the new certificate is
		// due already.
		if left <= 0 {
			pause = wait.Backoff(pause, minRetryDelay, maxRetryDelay)
			left = r.retryIn(pause)
		} else {
			pause = 0
		}
		if !wait.For(ctx, min(left, wakeEvery)) {
			return nil
		}
	}
}

// retryIn limits a pause to an eighth of the certificate's lifetime, and subtracts up to 25 % of jitter.
func (r *Renewer) retryIn(pause time.Duration) time.Duration {
	if leaf := r.Source.Leaf(); leaf != nil {
		pause = min(pause, max(minRetryDelay, Life(leaf)/8))
	}
	return pause - time.Duration(float64(pause)/4*r.Jitter())
}

// RenewNow makes one attempt, whether due or not. A voter whose certificate has expired calls it before it listens.
func (r *Renewer) RenewNow(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	err := r.attempt(ctx)
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return err // shutting down is not a failure to report
	}
	r.record(err)
	return err
}

func (r *Renewer) attempt(ctx context.Context) error {
	request, err := r.Source.Request(r.ID, r.DNSNames, r.IPs)
	if err != nil {
		return fmt.Errorf("renew certificate: %w", err)
	}
	raw, err := r.Renew(ctx, request)
	if err != nil {
		return fmt.Errorf("renew certificate: %w", err)
	}
	if err := r.accept(raw); err != nil {
		return fmt.Errorf("renew certificate: the answer is not usable: %w", err)
	}
	return nil
}

// accept installs a new chain if it is trusted, has this replica's ID, and has not expired.
func (r *Renewer) accept(raw [][]byte) error {
	id, err := r.Verifier.VerifyTrust(raw)
	if err != nil {
		return err
	}
	if id != r.ID {
		return fmt.Errorf("expected %s, found %s", r.ID, id)
	}
	leaf, err := ParseCertificate(raw[0])
	if err != nil {
		return err
	}
	now := r.Now()
	if now.After(leaf.NotAfter) {
		return checkTime("new certificate of "+id.String(), leaf, now)
	}
	if replaceErr := r.Source.Replace(raw); replaceErr != nil {
		if r.Source.installInMemory(raw) != nil {
			return replaceErr // the chain itself is unusable, for example because it is for another key
		}
		// The disk may be full. Use the certificate anyway, because peers would reject this replica without it.
		r.Logger.Warn("the renewed certificate is in use but could not be stored; it will be renewed again after a restart",
			"replica", r.ID.Name, "err", replaceErr)
	}
	// The peers' clocks may be the correct ones, so a certificate that is not valid yet is used, with a warning.
	if err := checkTime("new certificate of "+id.String(), leaf, now); err != nil {
		r.Logger.Warn("the renewed certificate is not valid yet by this machine's clock; check NTP", "replica", r.ID.Name, "err", err)
	}
	return nil
}

func (r *Renewer) record(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Metrics.notAfter.Set(unixOrZero(r.Source.NotAfter()))
	if err != nil {
		r.state.Failures++
		r.state.LastError = err
		r.Metrics.renewals.WithLabelValues("error").Inc()
		r.Logger.Warn("certificate not renewed, will retry",
			"replica", r.ID.Name, "notAfter", r.Source.NotAfter(), "failures", r.state.Failures, "err", err)
		return
	}
	r.state.Failures, r.state.LastError = 0, nil
	r.Metrics.renewals.WithLabelValues("ok").Inc()
	r.Logger.Info("certificate renewed", "replica", r.ID.Name, "notAfter", r.Source.NotAfter())
}

// State reports how renewal is going.
func (r *Renewer) State() RenewerState {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.state
	if leaf := r.Source.Leaf(); leaf != nil {
		s.NotBefore, s.NotAfter = leaf.NotBefore, leaf.NotAfter
		s.Life = Life(leaf)
		s.RenewAt = r.due.of(leaf, r.Jitter)
	}
	return s
}

func (r *Renewer) untilDue() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	leaf := r.Source.Leaf()
	r.Metrics.notAfter.Set(unixOrZero(r.Source.NotAfter()))
	if leaf == nil || r.Now().Before(leaf.NotBefore) { // a certificate that is not valid yet was issued by a clock that was ahead
		return 0
	}
	return r.due.of(leaf, r.Jitter).Sub(r.Now())
}

func unixOrZero(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.Unix())
}
