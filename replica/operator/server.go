package operator

import (
	"context"
	"crypto/rand"

	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/federation/ca/credentials"
	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/replica/corekinds"
	"github.com/federator/federator/replica/departure"
	"github.com/federator/federator/replica/policycheck"
)

// Server answers the Operator service. It is safe for concurrent use.
type Server struct {
	// With this, and not with UnimplementedOperatorServer, a call without a method does not compile.
	pb.UnsafeOperatorServer
	Config
	featureCalls
	handshakes policycheck.Prober
}

// featureCalls has the services of the features. Their methods are calls of the Operator service.
type featureCalls struct {
	*drillCalls
	*credentialCalls
	*departureCalls
	*mtlsCalls
	federatedbundles.Partners
	corekinds.ExportRules
	corekinds.RegionTrust
	resolver
}

// A struct cannot embed several types of one name.
type (
	drillCalls      = drillrun.Service
	credentialCalls = credentials.Service
	departureCalls  = departure.Service
	mtlsCalls       = strictmtls.Policies
)

type resolver interface {
	Resolve(context.Context, *pb.ResolveRequest) (*pb.ResolveResponse, error)
}

// New returns a server. It holds no resources that need closing.
func New(c Config) *Server {
	s := &Server{Config: c}
	issuing := &credentials.Service{
		Store:      c.Store,
		Provenance: c.Provenance,
		Trust:      c.Trust,
		Rotations:  c.Rotations,
		Signer:     c.Signer,
		Upstream:   c.Trust.Upstream,
		Stats:      c.Raft.Stats,
		Alive:      c.Gossip.Alive,
		Random:     rand.Reader,
	}
	s.featureCalls = featureCalls{
		drillCalls:      c.Drills,
		credentialCalls: issuing,
		departureCalls: &departure.Service{
			Service:       issuing,
			XDS:           c.XDS,
			CouldOpen:     c.Rotations.CouldOpen,
			ChangeCA:      s.ChangeCA,
			Revoke:        c.Revoke,
			Keyring:       c.Keyring,
			RotateKeyring: c.RotateKeyring,
			MarkLeft:      c.MarkLeft,
			Left:          c.Left,
			Log:           c.Log,
		},
		mtlsCalls:   &strictmtls.Policies{Store: c.Store, Sidecars: c.Sidecars, XDSClients: s.xdsClients},
		Partners:    federatedbundles.Partners{Store: c.Store, Roots: c.Trust.Roots, MayCreate: issuing.MayCreate},
		ExportRules: corekinds.ExportRules{Store: c.Store},
		RegionTrust: corekinds.RegionTrust{Store: c.Store},
		resolver:    c.Explainer,
	}
	return s
}

func (s *Server) callers() provenance.Callers {
	return provenance.Callers{Replica: s.Self.Name, Tracker: s.Provenance}
}
