package drillrun

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns"
	"github.com/federator/federator/failover/drill/drillstore"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/signals/loadreport"
)

const (
	// sampleStep is the initial length of a bucket. sampleBefore is how much history is always kept, as a
	// baseline for drills.
	sampleStep   = time.Second
	sampleBefore = 120
	// Sampling continues after a drill for half its duration, within these bounds, and no longer than its calls are
	// watched, so that the report of a short drill is ready soon.
	minSampleTail, maxSampleTail = 5 * time.Second, 30 * time.Second
	// samplesFor is how long a replica keeps the samples of an ended drill for the leader to collect.
	samplesFor = 10 * time.Minute
	// maxRecordings limits the running drills that are sampled. The catalog limits the ended ones.
	maxRecordings = 64
)

// sampleTail is how long samples go on after a drill.
func sampleTail(d *catalog.Drill) time.Duration {
	return min(max(d.Shape.Length()/2, minSampleTail), maxSampleTail, d.WatchTime())
}

// Tally counts DNS answers; dns.Server implements it.
type Tally interface {
	Tally() dns.Tally
	TallyOf(catalog.ServiceName) dns.Tally
	Named(catalog.Scope) uint64
}

// Sampler records what this replica answers: always for the last two minutes, and for each
// drill from before its start until after its end.
type sampler struct {
	dns     Tally
	catalog *catalog.Catalog
	load    *loadreport.Store
	// keptNames looks up the kept names of a Kubernetes cluster once. It may be nil.
	keptNames func(catalog.Scope) catalog.SampleBucket

	mu     sync.Mutex
	last   dns.Tally
	lastAt time.Time
	before []catalog.SampleBucket // the last sampleBefore seconds
	drills map[string]*recording
}

// recording is the samples of one drill.
type recording struct {
	scope   catalog.Scope
	named   uint64    // answers that name the scope, so far
	tally   dns.Tally // those for the scope's service, so far
	samples catalog.DrillSamples
	// filled counts the seconds in the last bucket, when buckets are longer.
	filled int
	ended  time.Time
	tail   time.Duration
	// countedUntil is the time up to which xDS requests have been added to the buckets.
	countedUntil time.Time
}

// byRegion reports whether the scope is a whole region. Only then are there counts for it from before the
// drill.
func (r *recording) byRegion() bool { return r.scope == catalog.Scope{Region: r.scope.Region} }

// byService reports whether the scope is one service. The answers for the others then say nothing about the drill.
func (r *recording) byService() bool { return r.scope.Service != catalog.ServiceName{} }

// Tallies adds up the answers of a replica's DNS servers.
type Tallies []Tally

func (all Tallies) Tally() dns.Tally { return all.sum(Tally.Tally) }

func (all Tallies) TallyOf(service catalog.ServiceName) dns.Tally {
	return all.sum(func(server Tally) dns.Tally { return server.TallyOf(service) })
}

func (all Tallies) sum(of func(Tally) dns.Tally) dns.Tally {
	sum := dns.Tally{Named: map[string]uint64{}}
	for _, server := range all {
		t := of(server)
		sum.Lookups += t.Lookups
		sum.Failed += t.Failed
		sum.Explicit += t.Explicit
		for region, n := range t.Named {
			sum.Named[region] += n
		}
		for i, n := range t.Latency {
			sum.Latency[i] += n
		}
	}
	return sum
}

func (all Tallies) Named(scope catalog.Scope) (sum uint64) {
	for _, server := range all {
		sum += server.Named(scope)
	}
	return sum
}

// NewSampler returns a sampler of DNS answers and of load reports. keptNames is nil outside Kubernetes.
func NewSampler(d Tally, keptNames func(catalog.Scope) catalog.SampleBucket, c *catalog.Catalog, load *loadreport.Store) *sampler {
	return &sampler{dns: d, keptNames: keptNames, catalog: c, load: load, drills: map[string]*recording{}}
}

// Run takes a sample at each whole second until ctx ends. The buckets of all replicas then cover the same times, so that
// adding them moves no answer across the objective or the return.
func (s *sampler) Run(ctx context.Context) error {
	now := time.Now()
	due := now.Add(sampleStep - now.Sub(now.Truncate(sampleStep))) // keeps the monotonic clock
	t := time.NewTimer(time.Until(due))
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			due = s.catchUp(due, time.Now(), s.catalog.Drills())
			t.Reset(time.Until(due))
		}
	}
}

// catchUp takes the samples that are due, and returns when the next one is due. A bucket's time follows from
// its index, so the seconds in which the process was paused need buckets too.
func (s *sampler) catchUp(due, now time.Time, drills []catalog.DrillView) time.Time {
	for ; !due.After(now); due = due.Add(sampleStep) {
		s.sample(due, drills)
	}
	return due
}

// sample counts what was answered since the last one.
func (s *sampler) sample(now time.Time, drills []catalog.DrillView) {
	total := s.dns.Tally()
	s.mu.Lock()
	defer s.mu.Unlock()
	since := total.Since(s.last)
	first := s.lastAt.IsZero()
	s.last, s.lastAt = total, now
	s.follow(now, drills)
	if first {
		return
	}
	b := catalog.SampleBucket{
		Lookups: since.Lookups, Failed: since.Failed, Named: since.Named,
		P50: catalog.Duration(since.Latency.Quantile(0.5)), P99: catalog.Duration(since.Latency.Quantile(0.99)),
	}
	if s.before = append(s.before, b); len(s.before) > sampleBefore {
		s.before = slices.Delete(s.before, 0, 1)
	}
	for _, r := range s.drills {
		if !r.ended.IsZero() && now.Sub(r.ended) > r.tail {
			continue
		}
		one := b
		if r.byService() {
			total := s.dns.TallyOf(r.scope.Service)
			since := total.Since(r.tally)
			r.tally = total
			one = catalog.SampleBucket{Lookups: since.Lookups, Failed: since.Failed, Named: since.Named, P50: b.P50, P99: b.P99}
		}
		named := s.dns.Named(r.scope)
		one.Scope = named - r.named
		r.named = named
		if r.byRegion() {
			one.Scope = b.Named[r.scope.Region]
		}
		if s.keptNames != nil {
			one = mergeBuckets(one, s.keptNames(r.scope))
		}
		r.add(one)
		r.countRequests(s.load, now)
	}
}

// follow starts recording new drills, and forgets old ones. Before a drill, answers are counted only by
// region, so the earlier buckets have no count for a narrower scope.
func (s *sampler) follow(now time.Time, drills []catalog.DrillView) {
	running := 0
	for _, r := range s.drills {
		if r.ended.IsZero() {
			running++
		}
	}
	for i := range drills {
		v := &drills[i]
		r := s.drills[v.ID]
		switch {
		case r == nil && v.State != catalog.DrillEnded && running < maxRecordings:
			running++
			r = &recording{scope: v.Scope, named: s.dns.Named(v.Scope), countedUntil: now.Add(-requestsBefore)}
			before := s.before
			if r.byService() { // only its requests are known from before the drill
				r.tally = s.dns.TallyOf(v.Scope.Service)
				before = make([]catalog.SampleBucket, min(len(before), int(requestsBefore/sampleStep)))
			}
			start := now.Add(-time.Duration(len(before)) * sampleStep).UTC().Round(0)
			r.samples = catalog.DrillSamples{Drill: v.ID, Step: catalog.Duration(sampleStep), Start: start}
			for _, b := range before {
				if r.byRegion() {
					b.Scope = b.Named[v.Scope.Region]
				}
				r.add(b)
			}
			s.drills[v.ID] = r
		case r != nil && v.State == catalog.DrillEnded && r.ended.IsZero():
			r.ended = now
			r.tail = sampleTail(&v.Drill)
		}
	}
	for id, r := range s.drills {
		gone := !slices.ContainsFunc(drills, func(v catalog.DrillView) bool { return v.ID == id })
		if gone || !r.ended.IsZero() && now.Sub(r.ended) > samplesFor {
			delete(s.drills, id)
		}
	}
}

// add appends a second; when there are too many buckets, neighbours are merged
// and buckets become twice as long.
func (r *recording) add(b catalog.SampleBucket) {
	per := int(time.Duration(r.samples.Step) / sampleStep)
	n := len(r.samples.Buckets)
	if n > 0 && r.filled < per {
		r.samples.Buckets[n-1] = mergeBuckets(r.samples.Buckets[n-1], b)
		r.filled++
		return
	}
	if n >= catalog.MaxSampleBuckets {
		r.samples = coarser(r.samples)
		r.filled = 2 * per
		if n%2 == 1 {
			r.filled = per
		}
		r.add(b)
		return
	}
	r.samples.Buckets = append(r.samples.Buckets, b)
	r.filled = 1
}

// coarser returns the samples in buckets that are twice as long.
func coarser(s catalog.DrillSamples) catalog.DrillSamples {
	var half []catalog.SampleBucket
	for pair := range slices.Chunk(s.Buckets, 2) {
		b := pair[0]
		if len(pair) == 2 {
			b = mergeBuckets(b, pair[1])
		}
		half = append(half, b)
	}
	s.Buckets = half
	s.Step = 2 * s.Step
	return s
}

// mergeBuckets adds two buckets. It keeps the higher latency, because the report shows whether a drill slowed
// down answers.
func mergeBuckets(a, b catalog.SampleBucket) catalog.SampleBucket {
	named := map[string]uint64{}
	for _, from := range []map[string]uint64{a.Named, b.Named} {
		for region, n := range from {
			named[region] += n
		}
	}
	return catalog.SampleBucket{
		Lookups: a.Lookups + b.Lookups, Failed: a.Failed + b.Failed, Named: named, Scope: a.Scope + b.Scope, Requests: a.Requests.Plus(b.Requests),
		P50: max(a.P50, b.P50), P99: max(a.P99, b.P99),
	}
}

// samplesOf returns a copy of what was answered around the drill.
func (s *sampler) samplesOf(drill string) (catalog.DrillSamples, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.drills[drill]
	if r == nil || len(r.samples.Buckets) == 0 {
		return catalog.DrillSamples{}, false
	}
	out := r.samples
	out.Buckets = slices.Clone(out.Buckets)
	return out, true
}

// sumSamples adds the samples of several replicas bucket by bucket. It relies on the clocks within a region
// being close.
func sumSamples(all []catalog.DrillSamples) (sum catalog.DrillSamples, ok bool) {
	for _, s := range withRequestsOfOneReplica(all) {
		if s.Step <= 0 || len(s.Buckets) == 0 || len(s.Buckets) > catalog.MaxSampleBuckets {
			continue
		}
		if !ok {
			sum, ok = s, true
			continue
		}
		sum = addSamples(sum, s)
	}
	return sum, ok
}

// publishableSamples merges buckets until the samples are small enough for other regions to accept. Each
// bucket names every region that appeared in answers.
func publishableSamples(s catalog.DrillSamples) catalog.DrillSamples {
	for len(s.Buckets) > 1 {
		if b, err := json.Marshal(s); err != nil || len(b) <= catalog.MaxSpec {
			break
		}
		s = coarser(s)
	}
	return s
}

func addSamples(a, b catalog.DrillSamples) catalog.DrillSamples {
	for a.Step < b.Step {
		a = coarser(a)
	}
	for b.Step < a.Step {
		b = coarser(b)
	}
	step := time.Duration(a.Step)
	start := a.Start
	end := a.Start.Add(time.Duration(len(a.Buckets)) * step)
	if b.Start.Before(start) {
		start = start.Add(-(start.Sub(b.Start) + step - 1).Truncate(step)) // whole steps, so that a stays as it is
	}
	if last := b.Start.Add(time.Duration(len(b.Buckets)) * step); last.After(end) {
		end = last
	}
	n := int((end.Sub(start) + step - 1) / step)
	if n > catalog.MaxSampleBuckets*2 {
		return a // clocks far apart: what the other says cannot be placed
	}
	out := a
	out.Start = start
	out.Buckets = make([]catalog.SampleBucket, n)
	for _, s := range []catalog.DrillSamples{a, b} {
		for i, bucket := range s.Buckets {
			at := int((s.Start.Add(time.Duration(i)*step).Sub(start) + step/2) / step)
			at = min(max(at, 0), n-1)
			out.Buckets[at] = mergeBuckets(out.Buckets[at], bucket)
		}
	}
	if n > catalog.MaxSampleBuckets {
		out = coarser(out)
	}
	return out
}

// OwnSamples returns this replica's samples around the drill.
func (r *Runner) OwnSamples(drill string) (*pb.SamplesResponse, error) {
	own, ok := r.Sampler.samplesOf(drill)
	if !ok {
		return &pb.SamplesResponse{}, nil
	}
	b, err := json.Marshal(own)
	return &pb.SamplesResponse{Samples: b}, err
}

// CollectSamples stores the region's samples for drills that ended a while ago. It runs on the leader.
func (r *Runner) CollectSamples(ctx context.Context) error {
	region := r.Members.Self.Region
	var errs []error
	for _, v := range r.Catalog.Drills() {
		b := v.Ballot(region)
		over := r.overSince(b)
		age := time.Since(over)
		if b == nil || over.IsZero() || v.Begun.IsZero() || age < sampleTail(&v.Drill)+2*sampleStep || age > samplesFor || r.hasSamples(v.ID) {
			continue
		}
		// A report with the region's samples counts as complete, so its calls come first.
		if e := r.storedResult(v.ID); e == nil || !e.Complete {
			continue
		}
		sum, ok := sumSamples(r.AskSamples(ctx, v.ID))
		if !ok {
			continue
		}
		sum.Drill = v.ID
		sum.Region = region
		errs = append(errs, r.storeSamples(ctx, publishableSamples(sum)))
	}
	return errors.Join(errs...)
}

// overSince is when the region saw the drill end, by this machine's clock, which also dates the load reports. It is zero if
// the region has not.
func (r *Runner) overSince(b *catalog.Ballot) time.Time {
	if b != nil {
		for _, a := range b.Acks {
			if a.Phase == catalog.PhaseOver {
				return time.Now().Add(a.At.Sub(r.Catalog.Now()))
			}
		}
	}
	return time.Time{}
}

func (r *Runner) hasSamples(drill string) bool {
	return slices.ContainsFunc(drillstore.Samples(r.Catalog, drill), func(s catalog.DrillSamples) bool { return s.Region == r.Members.Self.Region })
}

// AskSamples asks every replica of the region. It omits replicas that do not answer, because they did not
// answer clients either.
func (r *Runner) AskSamples(ctx context.Context, drill string) (out []catalog.DrillSamples) {
	take := func(answer *pb.SamplesResponse, err error) {
		var s catalog.DrillSamples
		if err == nil && len(answer.GetSamples()) > 0 && json.Unmarshal(answer.GetSamples(), &s) == nil {
			out = append(out, s)
		}
	}
	take(r.OwnSamples(drill))
	for _, sibling := range r.Members.Siblings() {
		take(membership.Ask(ctx, r.Peers, []catalog.Replica{sibling}, 2*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.SamplesResponse, error) {
			return pb.NewSiblingsClient(c).Samples(ctx, &pb.SamplesRequest{Drill: drill})
		}))
	}
	return out
}
