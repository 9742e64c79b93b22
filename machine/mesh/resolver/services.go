package resolver

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/api/meshpb"
)

const (
	// An answer for a service is confirmed after refreshAfter, and that for a missing one is used for missingFor.
	refreshAfter, missingFor = 30 * time.Second, time.Second
	// maxServices limits the cache. It is the number of addresses that a sidecar can dial.
	maxServices = 10_000
)

// service is what a replica has said about a name. The address is invalid if the program must call the endpoints themselves.
type service struct {
	// existed stays true when the service vanishes.
	exists, existed bool
	address         netip.Addr
	asked           time.Time
}

// services caches the replicas' answers. A service that was found once is answered at once from then on, and for as
// long as no replica says otherwise.
type services struct {
	replica meshpb.NamesClient
	key     uint64
	log     *slog.Logger
	warn    rate.Sometimes

	mu    sync.Mutex
	known map[catalog.ServiceName]service
}

func newServices(replica meshpb.NamesClient, key uint64, log *slog.Logger) *services {
	return &services{replica: replica, key: key, log: log, warn: rate.Sometimes{Interval: time.Minute}, known: map[catalog.ServiceName]service{}}
}

func (s *services) find(ctx context.Context, name catalog.ServiceName, background func(func())) (service, error) {
	s.mu.Lock()
	found := s.known[name]
	age := time.Since(found.asked)
	if found.exists && age >= refreshAfter {
		found.asked = time.Now()
		s.known[name] = found
		background(func() { _, _ = s.ask(ctx, name) }) // after a failure the answer stays
	}
	s.mu.Unlock()
	if found.exists || age < missingFor {
		return found, nil
	}
	return s.ask(ctx, name)
}

func (s *services) ask(ctx context.Context, name catalog.ServiceName) (service, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	response, err := s.replica.Resolve(ctx, &meshpb.ResolveRequest{Service: name.String(), Key: s.key}, grpc.WaitForReady(true))
	if err != nil {
		s.warn.Do(func() {
			s.log.Warn("no replica resolves names; the program can call only the services that it has called before",
				"service", name, "error", err)
		})
		return service{}, err
	}
	found := service{exists: response.GetExists(), asked: time.Now()}
	if address, _ := netip.ParseAddr(response.GetAddress()); sidecar.VirtualNetwork().Contains(address) {
		found.address = address
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.known) >= maxServices {
		for other, cached := range s.known {
			if !cached.exists {
				delete(s.known, other)
			}
		}
	}
	found.existed = found.exists || s.known[name].existed
	if _, cached := s.known[name]; cached || len(s.known) < maxServices {
		s.known[name] = found
	}
	return found, nil
}
