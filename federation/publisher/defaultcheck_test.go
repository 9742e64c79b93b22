package publisher

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/defaultcheckpb"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/test/support/must"
)

var (
	errSilent   = errors.New("no answer")
	errRefused  = syscall.ECONNREFUSED
	errRejected = fmt.Errorf("%w: %w", probe.ErrRejected, syscall.ECONNREFUSED)
)

// listedServer is one endpoint without a health check, and the replicas of its cluster, which share a catalog.
type listedServer struct {
	t       *testing.T
	catalog *catalog.Catalog

	mu      sync.Mutex
	answer  func(replica string) error
	running map[string]*Publisher
	stops   map[string]func()
	tenures uint64
	seen    []string // the states that the endpoint has had
}

// withListedServer runs a test in virtual time. The first replica is the owner.
func withListedServer(t *testing.T, protocol catalog.Protocol, replicas []string, answer func(string) error, test func(*listedServer)) {
	synctest.Test(t, func(t *testing.T) {
		_, c := publisherOf(t, clusterSize{services: 1, endpoints: 1}, &fakeLedger{})
		set := *c.Service(firstService).Backends[0].Set
		set.Check = nil
		set.Ports = []catalog.Port{{Protocol: protocol, Number: 80}}
		records := []catalog.Record{{Set: &set}}
		for _, name := range replicas {
			records = append(records, catalog.Record{Replica: &catalog.Replica{Name: name, Region: "r", Cluster: "c"}})
		}
		must.OK(t, c.Apply(catalog.Delta{Region: "r", Version: catalog.Version{Epoch: 1, Seq: 2}, Upserts: records}, time.Now()))
		s := &listedServer{t: t, catalog: c, answer: answer, running: map[string]*Publisher{}, stops: map[string]func(){}, seen: []string{"healthy"}}
		for _, name := range replicas {
			s.start(name, netip.MustParsePrefix("0.0.0.0/0"))
		}
		s.own(replicas[0])
		test(s)
	})
}

func (s *listedServer) start(name string, networks ...netip.Prefix) {
	config := newOwner(s.catalog, &fakeLedger{}, s, nil).Config
	config.Self.Name = name
	config.DefaultCheckNetworks = networks
	config.AllKnowDoubts = func() bool { return true }
	config.AskOthers = func(ctx context.Context, r *defaultcheckpb.RepeatRequest) (opinions []*defaultcheckpb.Opinion) {
		for _, other := range s.others(name) {
			o, _ := other.defaultChecks.Repeat(ctx, r)
			opinions = append(opinions, o)
		}
		return opinions
	}
	p := New(config, func(context.Context, probe.Target) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.answer(name)
	}, nil)
	ctx, stop := context.WithCancel(s.t.Context())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running[name] = p
	s.stops[name] = stop
	go func() { _ = p.defaultProber.Run(ctx) }()
	go p.defaultChecks.prove(ctx)
}

func (s *listedServer) others(name string) (others []*Publisher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other, p := range s.running {
		if other != name {
			others = append(others, p)
		}
	}
	return others
}

func (s *listedServer) stop(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stops[name]()
	delete(s.running, name)
}

func (s *listedServer) own(name string) {
	s.tenures++
	p := s.running[name]
	p.mu.Lock()
	p.owned = ownership{owner: name, tenure: s.tenures * tenureStep}
	p.isOwner = true
	p.epoch = 1
	p.mu.Unlock()
	p.followReleases()
	p.retarget(everything())
}

func (s *listedServer) BroadcastResync(string, catalog.HealthVersion) {}

func (s *listedServer) BroadcastHealth(catalog.HealthDelta) {
	b := &s.catalog.Service(firstService).Backends[0]
	state := b.Health[0].String()
	if b.IsPaused(0) {
		state = "paused"
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = slices.Compact(append(s.seen, state))
}

func (s *listedServer) set(answer func(replica string) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answer = answer
}

// expect lets time pass, and compares the endpoint's states meanwhile. The first is the one that it had before.
func (s *listedServer) expect(during time.Duration, want ...string) {
	s.t.Helper()
	time.Sleep(during)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.seen, want) {
		s.t.Fatalf("got the states %q, want %q", s.seen, want)
	}
	s.seen = s.seen[len(s.seen)-1:]
}

func always(err error) func(string) error { return func(string) error { return err } }

func admitsOnly(admitted string, otherwise error) func(string) error {
	return func(replica string) error {
		if replica == admitted {
			return nil
		}
		return otherwise
	}
}

// ufwLimit fails the sixth connection of an address in 30 s. As in the rules of ufw, one that has failed counts twice.
func ufwLimit(failure error) func(string) error {
	hits := map[string][]time.Time{}
	return func(replica string) error {
		hits[replica] = slices.DeleteFunc(append(hits[replica], time.Now()), func(t time.Time) bool { return time.Since(t) > 30*time.Second })
		if len(hits[replica]) < 6 {
			return nil
		}
		hits[replica] = append(hits[replica], time.Now())
		return failure
	}
}

var oneReplica, threeReplicas = []string{"a"}, []string{"a", "b", "c"}

func TestDefaultCheckFollowsAServer(t *testing.T) {
	withListedServer(t, catalog.TCP, threeReplicas, always(errRefused), func(s *listedServer) {
		s.expect(time.Minute, "healthy", "unknown")
		s.set(always(nil))
		s.expect(3*time.Second, "unknown", "healthy")
		s.set(always(errRefused))
		s.expect(5*time.Second, "healthy", "paused", "unhealthy")
		s.set(always(nil))
		s.expect(5*time.Second, "unhealthy", "healthy")
		s.set(always(errSilent))
		s.expect(5*time.Second, "healthy", "unhealthy")
		s.stop("a")
		s.start("a") // with the default check turned off
		s.own("a")
		s.expect(time.Second, "unhealthy", "healthy")
	})
}

func TestDefaultCheckTellsOldReplicasOnlyWhatTheyUnderstand(t *testing.T) {
	isMixed := true
	restart := func(s *listedServer) {
		s.stop("a")
		s.start("a", netip.MustParsePrefix("0.0.0.0/0"))
		s.running["a"].AllKnowDoubts = func() bool { return !isMixed }
		s.own("a")
	}
	withListedServer(t, catalog.TCP, oneReplica, always(nil), func(s *listedServer) {
		s.expect(time.Second, "healthy")
		restart(s)
		s.set(always(errRefused))
		s.expect(5*time.Second, "healthy", "unhealthy")
	})
	withListedServer(t, catalog.TCP, oneReplica, always(syscall.EMFILE), func(s *listedServer) {
		restart(s)
		s.set(always(errSilent))
		s.expect(time.Minute, "healthy")
		isMixed = false
		s.running["a"].followReleases()
		s.expect(time.Second, "healthy", "unknown")
	})
}

func TestDefaultCheckOfANewOwner(t *testing.T) {
	for _, firewall := range []error{errSilent, errRejected} {
		withListedServer(t, catalog.TCP, threeReplicas, admitsOnly("a", firewall), func(s *listedServer) {
			s.expect(time.Minute, "healthy")
			s.stop("a")
			s.own("b")
			s.expect(4*time.Minute, "healthy")
			s.expect(2*time.Minute, "healthy", "unknown")
			s.start("a", netip.MustParsePrefix("0.0.0.0/0"))
			s.expect(15*time.Second, "unknown", "healthy")
			s.set(always(errSilent)) // only the replica that is asked has a proof
			s.expect(20*time.Second, "healthy", "unhealthy")
		})
	}
	withListedServer(t, catalog.TCP, threeReplicas, always(nil), func(s *listedServer) { // the server dies together with the owner
		s.expect(25*time.Second, "healthy")
		s.stop("a")
		s.set(always(errSilent))
		s.own("b")
		s.expect(3*time.Second, "healthy", "unhealthy")
	})
	withListedServer(t, catalog.TCP, oneReplica, always(nil), func(s *listedServer) { // it dies while the only replica restarts
		s.expect(time.Second, "healthy")
		s.stop("a")
		s.set(always(errSilent))
		s.start("a", netip.MustParsePrefix("0.0.0.0/0"))
		s.own("a")
		s.expect(3*time.Second, "healthy", "unhealthy")
	})
}

func TestDefaultCheckYieldsToARateLimit(t *testing.T) {
	for _, tt := range []struct {
		replicas []string
		failure  error
	}{{oneReplica, errRejected}, {threeReplicas, errRejected}, {threeReplicas, errRefused}, {threeReplicas, errSilent}} {
		limit := ufwLimit(tt.failure)
		withListedServer(t, catalog.TCP, tt.replicas, limit, func(s *listedServer) {
			s.expect(25*time.Minute, "healthy")
			s.set(func(replica string) error {
				if err := limit(replica); err != nil {
					s.t.Errorf("replica %s still trips the limit", replica)
				}
				return nil
			})
			s.expect(time.Minute, "healthy")
			s.set(always(errRefused))
			s.expect(20*time.Second, "healthy", "paused", "unhealthy")
		})
	}
	withListedServer(t, catalog.TCP, oneReplica, always(nil), func(s *listedServer) { // a rejection that lasts is no rate limit
		s.expect(time.Second, "healthy")
		s.set(always(errRejected))
		s.expect(2*time.Minute, "healthy", "paused", "unhealthy")
	})
}

func TestDefaultCheckOfAUDPServer(t *testing.T) {
	// Its firewall admits only UDP, and its host limits the rate of its errors.
	withListedServer(t, catalog.UDP, oneReplica, always(errSilent), func(s *listedServer) {
		s.expect(time.Minute, "healthy")
		probes := 0
		s.set(func(string) error {
			probes++
			return []error{errSilent, errRefused, errSilent}[probes%3]
		})
		s.expect(time.Minute, "healthy", "paused", "unhealthy")
		s.set(always(errSilent))
		s.expect(15*time.Second, "unhealthy", "healthy")
	})
	withListedServer(t, catalog.UDP, oneReplica, always(nil), func(s *listedServer) { // its host goes dark
		s.expect(time.Second, "healthy")
		s.set(always(errSilent))
		s.expect(5*time.Second, "healthy", "unhealthy")
	})
}
