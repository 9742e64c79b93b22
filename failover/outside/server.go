package outside

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/time/rate"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality/follow/completeness"
)

// PodPort is the port on which a replica in a pod listens by default.
const PodPort = "7481"

const (
	// The port is open to the internet, so these limits keep a flood from taking the replica's CPU and file descriptors.
	maxConnections, maxPollsPerSecond = 1024, 1000
	// reopenEvery is the delay between attempts to listen.
	reopenEvery = 2 * time.Second
)

// answer is the body of a response, after "federator: ".
type answer string

const (
	serve    answer = "serve"
	leave    answer = "leave"
	unknown  answer = "unknown"   // the replica cannot answer now, and another one may
	notFound answer = "not found" // the service does not exist or has not opted in, which must look the same
)

// statuses has the status of each answer, for the two forms of the URL. In the first form, "leave" has a status that no proxy
// sends for a backend that is down. The second form succeeds only for "leave", and is for a provider that can invert a check.
var statuses = map[string]map[answer]int{
	"serve": {serve: http.StatusOK, leave: http.StatusGone, unknown: http.StatusServiceUnavailable, notFound: http.StatusNotFound},
	"leave": {serve: http.StatusConflict, leave: http.StatusOK, unknown: http.StatusServiceUnavailable, notFound: http.StatusNotFound},
}

// Catalog is what a [Server] reads.
type Catalog interface {
	Conditions() *catalog.Conditions
	Service(catalog.ServiceName) *catalog.Service
}

// Server answers and counts the polls of one replica.
type Server struct {
	catalog      Catalog
	completeness func() completeness.State
	log          *slog.Logger
	limiter      *rate.Limiter

	mu       sync.Mutex
	services map[catalog.ServiceName]*polled // only those that have opted in
	fault    error                           // why it does not listen
}

// polled is the state of one service.
type polled struct {
	// leave is the decision for service and conditions, which the catalog replaces when they change.
	service    *catalog.Service
	conditions *catalog.Conditions
	leave      bool

	counts              map[answer]uint64
	lastPoll, lastLeave time.Time
}

// NewServer returns a Server. known says what the catalog may lack.
func NewServer(c Catalog, known func() completeness.State, log *slog.Logger) *Server {
	return &Server{
		catalog:      c,
		completeness: known,
		log:          log,
		limiter:      rate.NewLimiter(maxPollsPerSecond, maxPollsPerSecond),
		services:     map[catalog.ServiceName]*polled{},
	}
}

// Run serves at an address until ctx ends. Lookups do not depend on it, so it keeps trying if the address is taken.
func (s *Server) Run(ctx context.Context, address string) error {
	for {
		l, err := net.Listen("tcp", address)
		if err == nil {
			s.setFault(nil)
			err = s.serve(ctx, l)
		}
		if ctx.Err() != nil {
			return nil
		}
		s.setFault(err)
		if !wait.For(ctx, reopenEvery) {
			return nil
		}
	}
}

func (s *Server) setFault(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && s.fault == nil {
		s.log.Error("cannot listen for the polls of DNS providers; retrying while everything else runs", "error", err)
	}
	s.fault = err
}

func (s *Server) serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{
		Handler:        s.handler(),
		ReadTimeout:    5 * time.Second,
		WriteTimeout:   5 * time.Second,
		IdleTimeout:    time.Minute,
		MaxHeaderBytes: 16 << 10,
		ErrorLog:       slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	defer server.Close()
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	return server.Serve(netutil.LimitListener(l, maxConnections))
}

func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	for form, statusOf := range statuses {
		mux.HandleFunc("GET /federator/"+form+"/{namespace}/{name}", func(w http.ResponseWriter, r *http.Request) {
			a := s.poll(catalog.ServiceName{Namespace: r.PathValue("namespace"), Name: r.PathValue("name")})
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			w.Header().Set("Cache-Control", "no-store")
			w.WriteHeader(statusOf[a])
			fmt.Fprintf(w, "federator: %s\n", a)
		})
	}
	return mux
}

// poll answers and counts one poll.
func (s *Server) poll(name catalog.ServiceName) answer {
	if !s.limiter.Allow() {
		return unknown
	}
	conditions, service := s.catalog.Conditions(), s.catalog.Service(name)
	if service == nil || SettingsOf(conditions, name) == nil {
		return notFound
	}
	known := s.completeness()

	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.services[name]
	if p == nil {
		s.forgetOptedOut()
		p = &polled{counts: map[answer]uint64{}}
		s.services[name] = p
	}
	if p.service != service || p.conditions != conditions {
		p.service = service
		p.conditions = conditions
		p.leave = Decide(service, conditions, conditions.Region).Leave
	}
	p.lastPoll = time.Now()
	a := serve
	switch {
	case known.Obsolete || known.Missing || slices.Contains(known.Unconfirmed, conditions.Region):
		a = unknown
	case p.leave:
		a = leave
		p.lastLeave = p.lastPoll
	}
	p.counts[a]++
	return a
}

// forgetOptedOut requires s.mu.
func (s *Server) forgetOptedOut() {
	conditions := s.catalog.Conditions()
	maps.DeleteFunc(s.services, func(name catalog.ServiceName, _ *polled) bool { return SettingsOf(conditions, name) == nil })
}
