package simulation

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/authorship"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

// federation is a simulated federation. It must be used inside synctest.Test.
type federation struct {
	t       *testing.T
	network *network
	root    *identity.Root
	signers authorship.Keys
	// replicas has the running replicas. The first is that of the authority region.
	replicas []*replica
}

// newFederation starts a number of regions, and has room for one more.
func newFederation(t *testing.T, regions int) *federation {
	f := &federation{t: t, network: newNetwork(regions + 1)}
	f.signers = authorship.Keys{CAs: map[identity.KeyID]string{}}
	var err error
	f.root, err = identity.NewRoot(trustDomain, time.Now())
	must.OK(f.t, err)
	t.Cleanup(func() { time.Sleep(10 * time.Second) }) // memberlist's goroutines end when they time out
	f.add(regions)
	return f
}

// add registers new regions with the authority region, and starts them.
func (f *federation) add(regions int) {
	first := len(f.replicas)
	var seeds []catalog.Replica
	for i := range regions {
		f.replicas = append(f.replicas, f.newReplica(f.network.hosts[first+i]))
	}
	for _, r := range f.replicas {
		seeds = append(seeds, r.self)
	}
	added := f.replicas[first:]
	for _, r := range added {
		must.OK(f.t, r.open(f.t.TempDir(), seeds))
		f.t.Cleanup(func() {
			r.stop()
			r.running.Wait()
			must.OK(f.t, r.region.Shutdown())
		})
	}
	for _, r := range added {
		must.OK(f.t, r.found(f.t.Context()))
		if r.index > 0 {
			must.OK(f.t, f.replicas[0].region.Write(f.t.Context(), &state.RegisterRegion{
				Region: r.self.Region, Founder: r.founder(), Clusters: []string{r.self.Cluster}, Intermediate: r.ca.Certificate.Raw, Seed: &r.self,
			}))
		}
	}
	for _, r := range f.replicas { // in place of the trust list
		r.signers.Store(&authorship.Verifier{Keys: authorship.Keys{CAs: maps.Clone(f.signers.CAs)}})
		r.catalog.SetSigners(r.signers.Load())
	}
	for _, r := range added {
		r.start(f.t.Context(), func(err error) {
			if err != nil {
				f.t.Error(err)
			}
		})
	}
}

// newReplica creates the keys and the record of a region's replica.
func (f *federation) newReplica(h *host) *replica {
	region, address := regionName(h.index), h.address().String()
	key, err := identity.NewKey()
	must.OK(f.t, err)
	certificate, err := f.root.SignIntermediate(region, 1, key.Public(), identity.IntermediateTTL, time.Now())
	must.OK(f.t, err)
	encoded, err := identity.MarshalKey(key)
	must.OK(f.t, err)
	ca, err := identity.OpenIntermediate(certificate.Raw, f.root.Certificate.Raw, encoded)
	must.OK(f.t, err)
	f.signers.CAs[ca.KeyID()] = region
	self := catalog.Replica{
		Name: replicaName, Region: region, Cluster: region + "-1", DiskID: "disk", PeerAddress: address, GossipAddress: address,
		PublicKey: certificate.RawSubjectPublicKeyInfo, MinProtocol: state.MinProtocol, MaxProtocol: state.Protocol,
	}
	return &replica{host: h, self: self, ca: ca, source: newServices(self)}
}

// until waits for a condition to hold on every replica, and returns the virtual time that this took.
func (f *federation) until(what string, holds func(*replica) bool) time.Duration {
	f.t.Helper()
	const step, patience = 10 * time.Millisecond, time.Minute
	start := time.Now()
	for _, r := range f.replicas {
		for !holds(r) {
			if time.Since(start) > patience {
				f.t.Fatalf("%s: not true on %s after %s", what, r.self.Region, patience)
			}
			time.Sleep(step)
		}
	}
	return time.Since(start)
}

// knowsAll reports whether a replica gossips with all regions, and has their services and the latencies between them.
func (f *federation) knowsAll(r *replica) bool {
	conditions := r.catalog.Conditions()
	for _, other := range f.replicas {
		if r.catalog.Service(other.source.set.Service) == nil || len(conditions.Distances[other.self.Region]) != len(f.replicas)-1 {
			return false
		}
	}
	members := r.gossip.Members()
	return len(members) == len(f.replicas)-1 && !slices.ContainsFunc(members, func(m gossip.Member) bool {
		return m.State != gossip.MemberAlive || !m.Gossiping
	})
}

// How long the federation must be quiet after an event, with and without a reaction of the leaders' tasks.
const (
	afterLeaders = 1200 * time.Millisecond
	afterNetwork = 300 * time.Millisecond
)

// settle waits until no region has published a record for a while.
func (f *federation) settle(quiet time.Duration) {
	f.t.Helper()
	sent, since := f.network.messages[records].Load(), time.Now()
	f.until("the streams are quiet", func(*replica) bool {
		if now := f.network.messages[records].Load(); now != sent {
			sent, since = now, time.Now()
		}
		return time.Since(since) >= quiet
	})
}
