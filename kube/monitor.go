package kube

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

const (
	// checkEvery is the interval between probes of the API server. A probe reads one object
	// from the store, bypassing the watch cache, within checkTimeout.
	checkEvery   = 2 * time.Second
	checkTimeout = 2 * time.Second
	// outageGrace is how long an outage lasts before it is reported, so that a short restart is not.
	outageGrace = 3 * time.Second
)

// apiMonitor detects outages of the API server, and makes the informers relist when it returns.
type apiMonitor struct {
	listWatch *retryingListWatch
	// version returns the current resource version of the server's store.
	version func(context.Context) (uint64, error)
	clock   func() time.Time

	mu      sync.Mutex
	since   time.Time
	err     error // why the informers' data may be stale, or nil
	relists uint64
	changed chan struct{} // closed and replaced when since or err changes

	outage outage // used only by run
}

func newAPIMonitor(core kubernetes.Interface) *apiMonitor {
	return &apiMonitor{
		listWatch: newRetryingListWatch(), clock: time.Now, changed: make(chan struct{}),
		version: func(ctx context.Context) (uint64, error) {
			// A limited list is read from the store, and costs next to nothing.
			list, err := core.DiscoveryV1().EndpointSlices("").List(ctx, metav1.ListOptions{Limit: 1})
			if isClientError(err) {
				return 0, nil // the server is up; the informers report the missing permission
			}
			if err != nil {
				return 0, unreachableError(err)
			}
			version, _ := strconv.ParseUint(list.ResourceVersion, 10, 64) // 0 means unknown
			return version, nil
		},
	}
}

func isClientError(err error) bool {
	var status apierrors.APIStatus
	return errors.As(err, &status) && status.Status().Code >= 400 && status.Status().Code < 500
}

func (m *apiMonitor) state() (time.Time, error) {
	if m == nil {
		return time.Time{}, nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.since, m.err
}

func (m *apiMonitor) next() <-chan struct{} {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changed
}

func (m *apiMonitor) setState(since time.Time, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if errorText(err) != errorText(m.err) || !since.Equal(m.since) {
		m.since, m.err = since, err
		close(m.changed)
		m.changed = make(chan struct{})
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func (m *apiMonitor) run(done <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		<-done
		cancel()
	}()
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for {
		select {
		case <-done:
			return
		case <-m.listWatch.changed:
		case <-tick.C:
			m.check(ctx)
		}
		if ctx.Err() == nil {
			m.update()
		}
	}
}

// check probes the server once. A failed probe is ignored if a watch delivered data meanwhile:
// the server is then busy, not down.
func (m *apiMonitor) check(ctx context.Context) {
	start := m.clock()
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	version, err := m.version(ctx)
	if err != nil && m.listWatch.watchActiveSince(start) {
		err = nil
		version = 0
	}
	m.outage.checked(start, version, err)
}

// update starts a relist if an outage has ended, and publishes the new state.
func (m *apiMonitor) update() {
	now := m.clock()
	if m.outage.shouldRelist(m.listWatch.worstFault()) {
		m.listWatch.relist()
		m.mu.Lock()
		m.relists++
		m.mu.Unlock()
	}
	m.setState(m.outage.state(now, m.listWatch.worstFault(), m.listWatch.relisted()))
}

// outage is the state of a current or recent outage. Its methods use no clock and no connection.
//
// An outage begins with a failed probe. A second failure, an informer that finds the server down, or a restored store confirms it.
// When the server answers again, an unconfirmed outage is forgotten, and a confirmed one lasts until the informers have relisted.
type outage struct {
	lastErr     error     // the error of the last probe
	failed      int       // the number of consecutive failed probes
	since       time.Time // start of the outage; zero if there is none
	confirmed   bool      // the outage is more than a single slow probe
	reported    bool      // the outage has been reported
	relisting   bool      // the informers are relisting
	lastVersion uint64    // the resource version that the store last reported
}

var errRelisting = errors.New("kubernetes: the API server is available again; reloading all objects")

// checked records the result of a probe that started at the given time. A resource version that
// went backwards means that the store was restored or replaced. A version of 0 is unknown.
func (o *outage) checked(at time.Time, version uint64, err error) {
	o.lastErr = err
	wentBackwards := version != 0 && version < o.lastVersion
	o.failed++
	if err == nil {
		o.failed = 0
	}
	if err != nil || wentBackwards {
		o.begin(at)
		o.confirmed = o.confirmed || wentBackwards || o.failed > 1
	}
	if version != 0 {
		o.lastVersion = version
	}
}

func (o *outage) begin(at time.Time) {
	o.relisting = false
	if o.since.IsZero() {
		o.since = at
	}
}

// shouldRelist reports whether the server is back and the informers must relist. It returns true once
// per outage, and ignores a single slow probe. f is the worst failure of the informers' own requests, or nil.
func (o *outage) shouldRelist(f *fault) bool {
	serverDown := f != nil && f.serverDown
	if serverDown {
		o.begin(f.since)
		o.confirmed = true
	}
	if o.since.IsZero() || o.relisting || o.lastErr != nil || serverDown {
		return false
	}
	if !o.confirmed {
		o.since = time.Time{}
		return false
	}
	o.relisting = true
	return true
}

// state returns what [Cluster.State] reports. An outage is hidden during outageGrace, and lasts until the relist is complete.
func (o *outage) state(now time.Time, f *fault, relisted bool) (since time.Time, err error) {
	if o.relisting && relisted {
		o.since = time.Time{} // the outage is over
		o.relisting, o.reported, o.confirmed = false, false, false
	}
	switch {
	case f != nil && !f.serverDown && o.since.IsZero(): // no outage, but a required kind is unreadable
		return f.since, f.err
	case o.since.IsZero() || (!o.reported && now.Sub(o.since) < outageGrace):
		return time.Time{}, nil
	case o.relisting:
		err = errRelisting
	case o.lastErr != nil:
		err = o.lastErr
	case f != nil:
		err = f.err
	default:
		err = errRelisting
	}
	o.reported = true
	return o.since, err
}

// Register adds the metrics of the connection.
func (c *Cluster) Register(reg prometheus.Registerer) error {
	m := c.monitor
	return errors.Join(
		reg.Register(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "federator_kube_relists_total",
			Help: "Times that all objects were listed again, after an outage of the Kubernetes API server or a restore of its store.",
		}, func() float64 {
			m.mu.Lock()
			defer m.mu.Unlock()
			return float64(m.relists)
		})),
		reg.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "federator_kube_stale_seconds",
			Help: "Seconds for which the data from the Kubernetes API server may have been stale; 0 while it is current.",
		}, func() float64 {
			since, err := m.state()
			if err == nil {
				return 0
			}
			return m.clock().Sub(since).Seconds()
		})))
}
