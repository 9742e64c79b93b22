package ingresscheck

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/keysetspb"
)

const (
	// reportValid is the time of several reports. An Envoy repeats its report every six seconds or sooner.
	reportValid = 20 * time.Second
	// maxReports limits the reports of one Gateway.
	maxReports   = 1000
	shareTimeout = time.Second
	idLength     = 32
)

// KeySetConfig is what a [KeySetReports] works with.
type KeySetConfig struct {
	// Gateway returns an accepted Gateway, or nil.
	Gateway func(traffic.Name) *ingress.Gateway
	// Siblings returns connections to the other replicas of the region.
	Siblings func() []grpc.ClientConnInterface
	// Caller returns the identity that made a call.
	Caller func(context.Context) identity.ID
}

// KeySetReports knows which key sets the region's ingress gateways cannot fetch.
//
// An Envoy reports each repeated failure to any replica, which passes it on to the others. Replicas never call a login
// server themselves, because the author of a route chooses its URL.
type KeySetReports struct {
	KeySetConfig
	keysetspb.UnimplementedFetchesServer
	keysetspb.UnimplementedFailuresServer

	mu      sync.Mutex
	reports map[traffic.Name]map[fetcher]report
}

type fetcher struct {
	keySet string
	envoy  netip.Addr
}

type report struct {
	status  int
	hasKeys bool
	at      time.Time
}

// KeySetFailure is a key set that some Envoys of a Gateway cannot fetch.
type KeySetFailure struct {
	Gateway traffic.Name
	URL     string
	// Policy is one of those that use the key set.
	Policy traffic.Origin
	Envoys []netip.Addr
	// Status is the HTTP status that one of the Envoys got. It is Envoy's own if the server has not answered.
	Status int
	// HasKeys is true if all of the Envoys have keys from an earlier fetch.
	HasKeys bool
}

// NewKeySetReports returns a service that is ready to be registered.
func NewKeySetReports(c KeySetConfig) *KeySetReports {
	return &KeySetReports{KeySetConfig: c, reports: map[traffic.Name]map[fetcher]report{}}
}

// Report implements [keysetspb.FetchesServer].
func (s *KeySetReports) Report(ctx context.Context, r *keysetspb.ReportRequest) (*keysetspb.ReportResponse, error) {
	caller := s.Caller(ctx)
	name, isGateway := strings.CutSuffix(caller.Name, ingress.Account(""))
	if !isGateway || s.Gateway(traffic.Name{Namespace: caller.Namespace, Name: name}) == nil {
		return nil, status.Errorf(codes.PermissionDenied, "expected the identity of a Gateway, found %s", caller)
	}
	shared := &keysetspb.ShareRequest{Namespace: caller.Namespace, Gateway: name, Report: r}
	if _, err := s.Share(ctx, shared); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, shareTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, sibling := range s.Siblings() {
		calls.Go(func() { _, _ = keysetspb.NewFailuresClient(sibling).Share(ctx, shared) }) // it is repeated, or expires
	}
	calls.Wait()
	return &keysetspb.ReportResponse{}, nil
}

// Share implements [keysetspb.FailuresServer].
func (s *KeySetReports) Share(_ context.Context, shared *keysetspb.ShareRequest) (*keysetspb.ShareResponse, error) {
	r := shared.GetReport()
	envoy, err := netip.ParseAddr(r.GetEnvoy())
	if err != nil || len(r.GetKeySet()) != idLength {
		return nil, status.Error(codes.InvalidArgument, "expected the ID of a key set, and an IP address")
	}
	gateway := traffic.Name{Namespace: shared.GetNamespace(), Name: shared.GetGateway()}
	key := fetcher{r.GetKeySet(), envoy.WithZone("")}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire()
	if s.reports[gateway] == nil {
		s.reports[gateway] = map[fetcher]report{}
	}
	reports := s.reports[gateway]
	delete(reports, key)
	if code, err := strconv.Atoi(r.GetStatus()); err == nil && len(reports) < maxReports {
		reports[key] = report{status: code, hasKeys: r.GetHasKeys(), at: time.Now()}
	}
	return &keysetspb.ShareResponse{}, nil
}

func (s *KeySetReports) expire() {
	oldest := time.Now().Add(-reportValid)
	for gateway, reports := range s.reports {
		maps.DeleteFunc(reports, func(_ fetcher, r report) bool { return r.at.Before(oldest) })
		if len(reports) == 0 {
			delete(s.reports, gateway)
		}
	}
}

func (s *KeySetReports) current() map[traffic.Name]map[fetcher]report {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire()
	copied := map[traffic.Name]map[fetcher]report{}
	for gateway, reports := range s.reports {
		copied[gateway] = maps.Clone(reports)
	}
	return copied
}

// Failures returns those of the key sets that are still in use, in order of their Gateways and URLs.
func (s *KeySetReports) Failures() (failures []KeySetFailure) {
	for gateway, reports := range s.current() {
		for id, f := range keySetsOf(s.Gateway(gateway)) {
			f.Gateway = gateway
			f.HasKeys = true
			for key, r := range reports {
				if key.keySet == id {
					f.Envoys = append(f.Envoys, key.envoy)
					f.Status = max(f.Status, r.status)
					f.HasKeys = f.HasKeys && r.hasKeys
				}
			}
			if len(f.Envoys) > 0 {
				slices.SortFunc(f.Envoys, netip.Addr.Compare)
				failures = append(failures, f)
			}
		}
	}
	slices.SortFunc(failures, func(a, b KeySetFailure) int {
		return cmp.Or(a.Gateway.Compare(b.Gateway), cmp.Compare(a.URL, b.URL), a.Policy.Compare(b.Policy))
	})
	return failures
}

// keySetsOf returns the URL and the first policy of each key set of a Gateway, which may be nil.
func keySetsOf(g *ingress.Gateway) map[string]KeySetFailure {
	if g == nil {
		return nil
	}
	byID := map[string]KeySetFailure{}
	seen := map[traffic.Origin]bool{}
	for e := range g.EdgePolicies {
		for _, p := range e.Tokens {
			if seen[p.Origin] {
				continue
			}
			seen[p.Origin] = true
			for _, provider := range p.Spec.JWT.Providers {
				if id := provider.JWKS.ID(); provider.JWKS.URL != "" && byID[id].URL == "" {
					byID[id] = KeySetFailure{URL: provider.JWKS.URL, Policy: p.Origin}
				}
			}
		}
	}
	return byID
}
