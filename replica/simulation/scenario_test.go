package simulation

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/test/support/must"
)

// traffic is an amount of messages, or a rate.
type traffic struct{ messages, bytes float64 }

// cost is what one event causes in the whole federation, in addition to the traffic at rest.
type cost struct {
	traffic
	converged time.Duration // until the last replica shows the event
	rebuilds  float64       // see [replica.rebuilds]
}

// measurements are the counts of a whole federation.
type measurements struct {
	regions                                     int
	rest                                        [classes]traffic // per second, while nothing changes
	goroutines, objectCopies                    float64
	health, edit, policy, deletion, join, death cost
}

// simulate runs every event once in a federation of the given size. The region that joins is the last one.
func simulate(t *testing.T, regions int) (m measurements) {
	m.regions = regions
	goroutines := runtime.NumGoroutine()
	synctest.Test(t, func(t *testing.T) {
		f := newFederation(t, regions-1)
		f.until("all regions know each other", f.knowsAll)
		f.settle(afterLeaders)
		join := f.observe(afterLeaders, func() time.Duration {
			start := time.Now()
			f.add(1)
			f.until("all regions know the new one", f.knowsAll)
			return time.Since(start)
		})
		f.settle(3 * afterLeaders) // a region may publish its round-trip time to the new one a little later
		f.measureRest(&m)
		m.goroutines = float64(runtime.NumGoroutine() - goroutines)
		m.join = join.minusRest(m.rest, records, gossipPackets, gossipStreams)
		m.health = f.observe(afterNetwork, f.failEndpoint).minusRest(m.rest, records, gossipPackets)
		m.edit = f.observe(afterNetwork, f.addEndpoint).minusRest(m.rest, records)
		const create, remove = false, true
		m.policy = f.observe(afterLeaders, func() time.Duration { return f.writePolicy(create) }).minusRest(m.rest, records)
		m.deletion = f.observe(afterNetwork, func() time.Duration { return f.writePolicy(remove) }).minusRest(m.rest, records)
		m.death = f.stopRegion()
	})
	return m
}

// observation is all traffic during an interval.
type observation struct {
	traffic             [classes]traffic
	rebuilds            float64
	duration, converged time.Duration
}

// record returns the traffic while a function runs.
func (f *federation) record(run func()) (o observation) {
	add := func(sign float64) {
		for c := range classes {
			o.traffic[c].messages += sign * float64(f.network.messages[c].Load())
			o.traffic[c].bytes += sign * float64(f.network.bytes[c].Load())
		}
		for _, r := range f.replicas {
			o.rebuilds += sign * float64(r.rebuilds.Load())
		}
	}
	start := time.Now()
	add(-1) // the counters only grow, so the result is their end value minus their start value
	run()
	add(1)
	o.duration = time.Since(start)
	return o
}

// observe records an event and everything that follows from it. The event returns how long it took to converge.
func (f *federation) observe(quiet time.Duration, event func() time.Duration) observation {
	var converged time.Duration
	o := f.record(func() {
		converged = event()
		f.settle(quiet)
	})
	o.converged = converged
	return o
}

// minusRest returns the traffic of some classes, less the traffic at rest.
func (o observation) minusRest(rest [classes]traffic, counted ...class) cost {
	sum := cost{converged: o.converged, rebuilds: o.rebuilds}
	for _, c := range counted {
		sum.messages += max(0, o.traffic[c].messages-rest[c].messages*o.duration.Seconds())
		sum.bytes += max(0, o.traffic[c].bytes-rest[c].bytes*o.duration.Seconds())
	}
	return sum
}

func (f *federation) measureRest(m *measurements) {
	// Each replica exchanges members every ten seconds or less often. Many replicas give a good sample sooner.
	interval := max(2*time.Second, time.Duration(30/len(f.replicas))*time.Second)
	o := f.record(func() { time.Sleep(interval) })
	for c, sum := range o.traffic {
		m.rest[c] = traffic{sum.messages / interval.Seconds(), sum.bytes / interval.Seconds()}
	}
	for _, r := range f.replicas {
		m.objectCopies += float64(len(lists.FlatMap(r.members.Others(), r.members.ObjectsOf)))
	}
}

// writer is the replica at which changes are made.
func (f *federation) writer() *replica { return f.replicas[1] }

func (f *federation) backend(r *replica) catalog.Backend {
	return r.catalog.Service(f.writer().source.set.Service).Backends[0]
}

func (f *federation) failEndpoint() time.Duration {
	owner := f.writer()
	owner.source.edit(func(set *catalog.EndpointSet) { set.Endpoints[0].Health = catalog.Unhealthy })
	converged := f.until("the endpoint is unhealthy", func(r *replica) bool { return f.backend(r).Health[0] == catalog.Unhealthy })
	f.until("the stream confirms the health change", func(r *replica) bool { return r.catalog.PendingCount(owner.self.Cluster) == 0 })
	return converged
}

func (f *federation) addEndpoint() time.Duration {
	f.writer().source.edit(func(set *catalog.EndpointSet) { set.Endpoints = append(set.Endpoints, endpoint(endpointsPerService)) })
	return f.until("the endpoint is known", func(r *replica) bool { return len(f.backend(r).Set.Endpoints) > endpointsPerService })
}

// writePolicy creates or deletes a policy. It waits until every region has stored the result with its signature.
func (f *federation) writePolicy(deleted bool) time.Duration {
	put := &state.PutObject{ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "shop/checkout"}, Deleted: deleted}
	if !deleted {
		put.Spec = []byte(`{"failover":["region-000","region-001"]}`)
	}
	must.OK(f.t, f.writer().region.Write(f.t.Context(), put))
	converged := f.until("the write is in effect", func(r *replica) bool {
		o := r.catalog.Object(put.ObjectKey)
		return o != nil && o.Deleted == deleted
	})
	f.until("the write is stored", func(r *replica) (stored bool) {
		r.region.Read(func(s *state.State) {
			o := s.Object(put.ObjectKey)
			stored = o != nil && o.Deleted == deleted && o.Signature != nil
		})
		return stored
	})
	return converged
}

// stopRegion returns the packets that are sent to a failed region until all others have stopped using it.
func (f *federation) stopRegion() cost {
	lost := f.replicas[len(f.replicas)-1]
	f.replicas = f.replicas[:len(f.replicas)-1]
	o := f.record(func() {
		lost.stop()
		f.until("the region is out", func(r *replica) bool { return r.catalog.Conditions().Reach[lost.self.Region] == catalog.Out })
	})
	for _, r := range f.replicas {
		for region, reach := range r.catalog.Conditions().Reach {
			if region != lost.self.Region && reach != catalog.Reachable {
				f.t.Errorf("%s considers %s %s", r.self.Region, region, reach)
			}
		}
	}
	return cost{traffic: o.traffic[toStoppedHosts], converged: o.duration}
}
