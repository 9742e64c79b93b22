package acme

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/zonerecords"
	"github.com/federator/federator/internal/api/acmepb"
)

// Raft is the region's state.
type Raft interface {
	feature.Raft
	// CatchUp waits until this replica has applied every change that the region has acknowledged.
	CatchUp(context.Context) error
}

// Vault is the sealed secret with the region's keys.
type Vault interface {
	// Open returns its current content, which is nil if it has never been written.
	Open() (content []byte, generation uint64, err error)
	// Seal returns the command that replaces a generation.
	Seal(content []byte, generation uint64) (state.Command, error)
}

// Config connects the service to a replica.
type Config struct {
	Self     catalog.Replica
	Zone     publiczone.Config
	Catalog  *catalog.Catalog
	Table    *zonerecords.Table
	Gateways func() []*ingress.Gateway
	Raft     Raft
	Vault    Vault
	// Caller names the operator of a call, for the audit trail.
	Caller func(context.Context) state.Meta
	// Provenance revokes and suspends keys.
	Provenance *provenance.Tracker
	// Replicas returns those of all regions, and Connect a connection to one that stays open.
	Replicas func() []catalog.Replica
	Connect  func(catalog.Replica) (*grpc.ClientConn, error)
	Log      *slog.Logger
}

// Service manages the keys of a region, and accepts their updates.
type Service struct {
	Config
	decoded atomic.Pointer[keyring]
	// unknownKeys limits the log of updates by keys that do not exist.
	unknownKeys rate.Sometimes

	mu sync.Mutex
	// limits has the rate limit of each key that has signed an update.
	limits map[zonerecords.KeyName]*rate.Limiter
	// refusals has the last update of each key, if that was refused.
	refusals map[zonerecords.KeyName]Refusal
	// obstacles say why addresses cannot be opened.
	obstacles map[string]string
}

// New returns a service that is ready to be registered.
func New(c Config) *Service {
	return &Service{
		Config:      c,
		unknownKeys: rate.Sometimes{Interval: 10 * time.Second},
		limits:      map[zonerecords.KeyName]*rate.Limiter{},
		refusals:    map[zonerecords.KeyName]Refusal{},
		obstacles:   map[string]string{},
	}
}

// Feature returns what a replica runs and serves.
func (s *Service) Feature() feature.Feature {
	f := feature.Feature{
		Register: func(server grpc.ServiceRegistrar) {
			acmepb.RegisterKeysServer(server, keysServer{service: s})
			acmepb.RegisterChallengesServer(server, challengesServer{table: s.Table})
		},
		Snapshot: s.snapshot,
	}
	if s.Zone.Zone != "" {
		f.Tasks = []feature.Task{{Name: "remove expired ACME challenges", Every: 5 * time.Minute, Do: s.removeExpired}}
	}
	for _, address := range s.Zone.UpdateListen {
		f.Run = append(f.Run, func(ctx context.Context) error { return s.keepServing(ctx, address) })
	}
	return f
}
