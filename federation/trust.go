package federation

import (
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/port"
)

func (r *Replica) tls() identity.TLS {
	return identity.TLS{Source: r.keys.Source, Verifier: r.verifier, Now: time.Now, Skew: r.clockSkew}
}

// clockSkew returns how far another replica's clock is ahead. It uses heartbeats, which need no certificate.
func (r *Replica) clockSkew(id identity.ID) (skew time.Duration, measured bool) {
	if g := r.clocks.Load(); g != nil {
		skew, measured = g.Skew()[id.Region+"/"+id.Name]
	}
	return skew, measured
}

// protocols returns the protocols of the peer port, and who may use each.
func (r *Replica) protocols() map[string]identity.Authoriser {
	td := r.info.TrustDomain
	return map[string]identity.Authoriser{
		port.Raft:   identity.AllowRegion(td, r.info.Replica.Region),
		port.Gossip: identity.AllowReplica(td),
		port.GRPC:   identity.AllowAny(identity.AllowReplica(td), identity.AllowOperator(td)),
	}
}
