package publisher

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

// interimTenure is the tenure of a replica that took over between the first lease and the second.
const interimTenure = tenureStep + 3

// sourceLedger applies writes directly to the catalog, in place of Raft.
type sourceLedger struct {
	c    *catalog.Catalog
	hang chan struct{} // while not nil, writes of sets wait for it

	mu       sync.Mutex
	seq      uint64
	puts     []source.Changes
	origins  []string
	audit    []string
	prefixes []catalog.ClientPrefix
	fault    string
	since    time.Time
}

func (ledger *sourceLedger) PutSets(ctx context.Context, _, origin string, _ uint64, ch source.Changes) error {
	if ledger.hang != nil {
		select {
		case <-ledger.hang:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	ledger.mu.Lock()
	defer ledger.mu.Unlock()
	ledger.puts, ledger.origins = append(ledger.puts, ch), append(ledger.origins, origin)
	ledger.seq++
	d := catalog.Delta{Region: "r", Version: catalog.Version{Epoch: 1, Seq: ledger.seq}}
	for i := range ch.Upserts {
		d.Upserts = append(d.Upserts, catalog.Record{Set: &ch.Upserts[i]})
	}
	for _, k := range ch.Deletes {
		r := catalog.Record{Set: &catalog.EndpointSet{SetKey: k}}
		d.Deletes = append(d.Deletes, r.Key())
	}
	return ledger.c.Apply(d, time.Now())
}

func (ledger *sourceLedger) ReplaceSets(ctx context.Context, cluster, origin string, tenure uint64, ch source.Changes) error {
	return ledger.PutSets(ctx, cluster, origin, tenure, ch)
}

func (ledger *sourceLedger) FoldHealth(context.Context, string, catalog.HealthVersion, []catalog.HealthChange) error {
	return errors.New("no leader")
}

func (ledger *sourceLedger) DescribeCluster(_ context.Context, cluster string, _ uint64, prefixes []catalog.ClientPrefix, fault string, since time.Time) error {
	ledger.mu.Lock()
	defer ledger.mu.Unlock()
	ledger.prefixes = prefixes
	ledger.fault = fault
	ledger.since = since
	ledger.seq++
	return ledger.c.Apply(catalog.Delta{Region: "r", Version: catalog.Version{Epoch: 1, Seq: ledger.seq}, Upserts: []catalog.Record{{Cluster: &catalog.Cluster{
		Name: cluster, HealthOwner: "a", HealthTenure: tenureStep, Prefixes: prefixes, SourceError: fault, StaleSince: since}}}}, time.Now())
}

func (ledger *sourceLedger) Audit(_ context.Context, action, cluster, detail string) error {
	ledger.mu.Lock()
	defer ledger.mu.Unlock()
	ledger.audit = append(ledger.audit, action+" "+cluster+": "+detail)
	return nil
}

// recordingBroadcaster records the gossiped health changes.
type recordingBroadcaster struct {
	mu      sync.Mutex
	changes []catalog.HealthChange
}

func (gossip *recordingBroadcaster) BroadcastHealth(d catalog.HealthDelta) {
	gossip.mu.Lock()
	defer gossip.mu.Unlock()
	gossip.changes = append(gossip.changes, d.Changes...)
}

func (gossip *recordingBroadcaster) BroadcastResync(string, catalog.HealthVersion) {}

type endpointHealth struct {
	Endpoint string
	Health   catalog.Health
}

// takeChanges returns the changes that were gossiped since the last call.
func (gossip *recordingBroadcaster) takeChanges() (out []endpointHealth) {
	gossip.mu.Lock()
	defer gossip.mu.Unlock()
	for _, ch := range gossip.changes {
		out = append(out, endpointHealth{ch.Endpoint, ch.Health})
	}
	gossip.changes = nil
	return out
}

// publisherOfSources returns a publisher that owns its cluster, with one source for each origin.
func publisherOfSources(t testing.TB, origins ...string) (*Publisher, *sourceLedger, *recordingBroadcaster) {
	t.Helper()
	c := catalog.New("r", "r")
	snap := catalog.Snapshot{
		Region:  "r",
		Version: catalog.Version{Epoch: 1, Seq: 1},
		Records: []catalog.Record{{Cluster: &catalog.Cluster{Name: "c", HealthOwner: "a", HealthTenure: tenureStep}}},
	}
	if err := c.Reset(snap, time.Now()); err != nil {
		t.Fatal(err)
	}
	ledger, gossip := &sourceLedger{c: c, seq: 1}, &recordingBroadcaster{}
	var feeds []*Feed
	for _, o := range origins {
		feeds = append(feeds, &Feed{Origin: o})
	}
	return newOwner(c, ledger, gossip, feeds), ledger, gossip
}

// serviceName returns the full name that setOf gives to a service.
func serviceName(name string) catalog.ServiceName {
	return catalog.ServiceName{Namespace: "n", Name: name}
}

// setOf returns a source's set without a health check. It has one endpoint for each health, named e0, e1 and so on.
func setOf(origin, name string, health ...catalog.Health) catalog.EndpointSet {
	s := catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: "c", Service: catalog.ServiceName{Namespace: "n", Name: name}}, Source: origin,
		Ports: []catalog.Port{{Name: "http", Number: 80, Protocol: catalog.TCP}}, CreatedAt: time.Unix(1, 0),
	}
	for i, h := range health {
		s.Endpoints = append(s.Endpoints, catalog.Endpoint{
			ID:      fmt.Sprint("e", i),
			Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}),
			Weight:  1,
			Health:  h,
		})
	}
	return s
}

func updateWith(sets ...catalog.EndpointSet) source.Update {
	var u source.Update
	for i := range sets {
		u.Sets = append(u.Sets, &sets[i])
	}
	return u
}

func expectGossiped(t *testing.T, gossip *recordingBroadcaster, want ...endpointHealth) {
	t.Helper()
	if diff := cmp.Diff(want, gossip.takeChanges()); diff != "" {
		t.Errorf("gossiped changes (-want +got):\n%s", diff)
	}
}

func expectNoGossip(t *testing.T, gossip *recordingBroadcaster) {
	t.Helper()
	expectGossiped(t, gossip)
}

func expectHealth(t *testing.T, p *Publisher, name string, want ...catalog.Health) {
	t.Helper()
	if got := p.Catalog.Service(catalog.ServiceName{Namespace: "n", Name: name}).Backends[0].Health; !slices.Equal(got, want) {
		t.Errorf("health of %s is %s, expected %s", name, got, want)
	}
}

// When only the health of a published endpoint changes (e1, the second of service a), it is gossiped once, and no set is
// written.
func TestSourceHealthIsGossipedWithoutWrite(t *testing.T) {
	p, ledger, gossip := publisherOfSources(t, "kube")
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy, catalog.Healthy), setOf("kube", "b", catalog.Healthy)))
	expectNoGossip(t, gossip) // the sets are not published yet
	p.reconcile(t.Context())
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy, catalog.Unhealthy), setOf("kube", "b", catalog.Healthy)))
	expectGossiped(t, gossip, endpointHealth{"e1", catalog.Unhealthy})
	p.reconcile(t.Context())
	p.emitKnownHealth(everything())
	expectNoGossip(t, gossip)
	if len(ledger.puts) != 1 {
		t.Errorf("%d writes, expected the first alone", len(ledger.puts))
	}
	expectHealth(t, p, "a", catalog.Healthy, catalog.Unhealthy)
}

// The Raft write that adds a second endpoint hangs. A failure of the first endpoint, e0, must be gossiped meanwhile, and must
// survive the write.
func TestSourceHealthDoesNotWaitForBlockedWrite(t *testing.T) {
	p, ledger, gossip := publisherOfSources(t, "kube")
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy)))
	p.reconcile(t.Context())
	ledger.hang = make(chan struct{})
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy, catalog.Healthy)))
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.reconcile(t.Context())
	}()
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Unhealthy, catalog.Healthy)))
	expectGossiped(t, gossip, endpointHealth{"e0", catalog.Unhealthy})
	expectHealth(t, p, "a", catalog.Unhealthy)
	close(ledger.hang)
	<-done
	expectHealth(t, p, "a", catalog.Unhealthy, catalog.Healthy)
}

// One update fails e0 and adds e1. Gossip carries the failure, so the write that adds e1 keeps the stored health of e0.
func TestNewEndpointKeepsHealthOfOthers(t *testing.T) {
	p, ledger, gossip := publisherOfSources(t, "kube")
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy)))
	p.reconcile(t.Context())
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Unhealthy, catalog.Unhealthy)))
	expectGossiped(t, gossip, endpointHealth{"e0", catalog.Unhealthy})
	p.reconcile(t.Context())
	expectHealth(t, p, "a", catalog.Unhealthy, catalog.Unhealthy)
	written := ledger.puts[1].Upserts[0].Endpoints
	if written[0].Health != catalog.Healthy || written[1].Health != catalog.Unknown { // a new pod that is not ready is starting
		t.Errorf("e0 and e1 were written as %s and %s, want healthy and unknown", written[0].Health, written[1].Health)
	}
}

// A new set is written with an unhealthy endpoint, which recovers before the set is in the catalog. The next comparison of
// health must gossip the recovery.
func TestHealthChangeDuringWriteIsGossipedAfterwards(t *testing.T) {
	p, ledger, gossip := publisherOfSources(t, "kube")
	ledger.hang = make(chan struct{})
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Unhealthy)))
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.reconcile(t.Context())
	}()
	close(ledger.hang)
	<-done
	// store keeps the update without gossip, as happens to one that arrives before its set is in the catalog.
	back := updateWith(setOf("kube", "a", catalog.Healthy))
	p.Feeds[0].store(&back)
	p.emitKnownHealth(everything())
	expectGossiped(t, gossip, endpointHealth{"e0", catalog.Healthy})
	expectHealth(t, p, "a", catalog.Healthy)
}

// A passing probe does not end draining, but the source can end it.
func TestDrainingByGossipIsReversible(t *testing.T) {
	for name, published := range map[string]catalog.Health{"published healthy": catalog.Healthy, "published draining": catalog.Draining} {
		t.Run(name, func(t *testing.T) {
			p, _, _ := publisherOfSources(t, "kube")
			p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", published)))
			p.reconcile(t.Context())
			p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Draining)))
			p.emitKnownHealth(everything()) // gossips the source's health where the catalog lacks it
			p.Catalog.SetProbed(setOf("kube", "a").SetKey, map[string]catalog.Health{"e0": catalog.Healthy})
			expectHealth(t, p, "a", catalog.Draining)
			p.Catalog.SetProbed(setOf("kube", "a").SetKey, nil) // discards the probe's result
			p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy)))
			expectHealth(t, p, "a", catalog.Healthy)
		})
	}
}

// Only the cluster's owner gossips health. A replica that becomes the owner gossips what its source reported earlier, but only
// while the source is readable.
func TestNewOwnerAssertsSourceHealth(t *testing.T) {
	p, _, gossip := publisherOfSources(t, "kube")
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy, catalog.Healthy)))
	p.reconcile(t.Context())
	p.isOwner = false
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy, catalog.Unhealthy)))
	p.emitKnownHealth(everything())
	expectNoGossip(t, gossip) // another replica is the owner

	// This replica gets the second lease.
	p.isOwner = true
	p.owned.tenure = 2 * tenureStep
	p.emitKnownHealth(everything())
	expectGossiped(t, gossip, endpointHealth{"e1", catalog.Unhealthy})

	// The source becomes unreadable, and meanwhile the catalog gets another health for e1.
	p.handleUpdate(p.Feeds[0], source.Update{Err: errors.New("away"), StaleSince: time.Unix(5, 0)})
	p.emit([]catalog.HealthChange{{Service: serviceName("a"), Endpoint: "e1", Health: catalog.Healthy}})
	gossip.takeChanges()
	p.emitKnownHealth(everything())
	expectNoGossip(t, gossip) // an unreadable source's last state is not gossiped

	// The source recovers, and corrects the catalog.
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy, catalog.Unhealthy)))
	expectGossiped(t, gossip, endpointHealth{"e1", catalog.Unhealthy})
}

// A replica that restarts and becomes the owner again may only then receive a health change of the interim owner, which its own
// source has already superseded.
func TestLateChangeOfFormerOwnerIsCorrectedBySource(t *testing.T) {
	p, _, gossip := publisherOfSources(t, "kube")
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy, catalog.Healthy)))
	p.reconcile(t.Context())
	p.owned.tenure = 2 * tenureStep // the tenure of the second lease, which is above the former owner's interimTenure
	p.gossiped.sentAt = time.Now()  // so that the fold, which fails here, does not gossip everything again
	late := catalog.HealthChange{Service: serviceName("a"), Endpoint: "e1", Health: catalog.Unhealthy,
		Version: catalog.HealthVersion{Epoch: 1, Tenure: interimTenure, Seq: 7}}
	p.Catalog.ApplyHealth(catalog.HealthDelta{Cluster: "c", Changes: []catalog.HealthChange{late}}, time.Now())
	expectHealth(t, p, "a", catalog.Healthy, catalog.Unhealthy)
	p.fold(t.Context()) // the periodic write of health, at which the owner corrects e1, the second endpoint
	expectGossiped(t, gossip, endpointHealth{"e1", catalog.Healthy})
	expectHealth(t, p, "a", catalog.Healthy, catalog.Healthy)
}

// A new owner receives a former owner's gossip that e1 has failed. It must keep that health until its own probes succeed, and
// then correct it at the next periodic write of health (fold).
func TestLateChangeOfFormerOwnerIsCorrectedByProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := publisherOf(t, clusterSize{services: 1, endpoints: 2}, &fakeLedger{})
		p.owned.tenure = 2 * tenureStep // the tenure of the second lease, which is above the former owner's interimTenure
		p.retarget(everything())        // the probes start from the catalog's health
		late := healthChange("e1", catalog.Unhealthy)
		late[0].Version = catalog.HealthVersion{Epoch: 1, Tenure: interimTenure, Seq: 7}
		c.ApplyHealth(catalog.HealthDelta{Cluster: "c", Changes: late}, time.Now())
		p.fold(t.Context())
		if h := c.Service(firstService).Backends[0].Health[1]; h != catalog.Unhealthy {
			t.Fatalf("before its first probe, the owner changed the endpoint to %s", h)
		}
		go func() { _ = p.prober.Run(t.Context()) }() // every probe succeeds
		time.Sleep(time.Minute)
		p.fold(t.Context())
		if h := c.Service(firstService).Backends[0].Health[1]; h != catalog.Healthy {
			t.Errorf("after successful probes the endpoint is %s, want healthy", h)
		}
	})
}

// Kubernetes reports two failures that must not count: the prober decides for "checked", and the file owns "mine".
func TestSourceHealthIsIgnoredForCheckedOrForeignSets(t *testing.T) {
	p, _, gossip := publisherOfSources(t, "kube", "file")
	checked := setOf("kube", "checked", catalog.Healthy)
	checked.Check = &catalog.Check{
		Kind:               catalog.CheckTCP,
		Interval:           time.Second,
		Timeout:            time.Second,
		HealthyThreshold:   1,
		UnhealthyThreshold: 1,
	}
	p.handleUpdate(p.Feeds[0], updateWith(checked))
	p.handleUpdate(p.Feeds[1], updateWith(setOf("file", "mine", catalog.Healthy)))
	p.reconcile(t.Context())
	checked.Endpoints = slices.Clone(checked.Endpoints)
	checked.Endpoints[0].Health = catalog.Unhealthy
	p.handleUpdate(p.Feeds[0], updateWith(checked, setOf("kube", "mine", catalog.Unhealthy)))
	expectNoGossip(t, gossip)
	expectHealth(t, p, "mine", catalog.Healthy)
}

// Both sources list service a, and the file publishes it first. Then Kubernetes becomes unreadable, and the file drops a.
func TestSourcesAreIndependent(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "file", "kube")
	fileFeed, kubeFeed := p.Feeds[0], p.Feeds[1]
	prefix := func(s string) []catalog.ClientPrefix {
		return []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix(s)}}
	}

	// Only the file has reported.
	p.handleUpdate(fileFeed, source.Update{Sets: updateWith(setOf("file", "a", catalog.Healthy)).Sets, Prefixes: prefix("10.1.0.0/16")})
	p.reconcile(t.Context())
	if len(ledger.prefixes) != 0 {
		t.Error("expected no client networks before every source has reported")
	}

	// Kubernetes reports a and b, but the file already owns a.
	p.handleUpdate(kubeFeed, source.Update{
		Sets:     updateWith(setOf("kube", "a", catalog.Healthy), setOf("kube", "b", catalog.Healthy)).Sets,
		Prefixes: prefix("10.2.0.0/16"),
	})
	p.reconcile(t.Context())
	if len(ledger.prefixes) != 2 || !strings.Contains(ledger.fault, "owned by source \"file\"") {
		t.Errorf("networks %v, fault %q: expected both networks, and a fault that names the owner of a", ledger.prefixes, ledger.fault)
	}

	// Kubernetes fails, and the file no longer lists any service.
	since := time.Unix(77, 0)
	p.handleUpdate(kubeFeed, source.Update{Err: errors.New("API server away"), StaleSince: since})
	p.handleUpdate(fileFeed, source.Update{Prefixes: prefix("10.1.0.0/16")})
	p.reconcile(t.Context())
	if len(ledger.prefixes) != 2 || ledger.fault != "API server away" || !ledger.since.Equal(since) {
		t.Errorf("expected both networks and the error of Kubernetes, found %v and %q since %s",
			ledger.prefixes, ledger.fault, ledger.since)
	}
	if p.set(serviceName("a")) != nil || p.set(serviceName("b")) == nil {
		t.Error("expected a to be withdrawn, and b of the unreadable source to stay")
	}
}

// The updates are applied in order. want lists the sets whose health must be compared. Only a change of more than health needs a
// reconciliation.
func TestFeedReportsOnlyChangedSets(t *testing.T) {
	a, b := setOf("kube", "a", catalog.Healthy), setOf("kube", "b", catalog.Healthy)
	f := &Feed{Origin: "kube"}
	names := func(sets []*catalog.EndpointSet) (out []string) {
		for _, s := range sets {
			out = append(out, s.Service.Name)
		}
		return out
	}
	failedB := setOf("kube", "b", catalog.Unhealthy)
	withNetwork := updateWith(a, b)
	withNetwork.Prefixes = make([]catalog.ClientPrefix, 1)
	for _, step := range []struct {
		name           string
		update         source.Update
		want           []string
		needsReconcile bool
	}{
		{name: "the first update", update: updateWith(a, b), want: []string{"a", "b"}, needsReconcile: true},
		{name: "b fails", update: updateWith(a, failedB), want: []string{"b"}},
		{name: "nothing changes", update: updateWith(a, setOf("kube", "b", catalog.Unhealthy))},
		{name: "b is removed", update: updateWith(a), needsReconcile: true},
		{name: "b replaces a", update: updateWith(b), want: []string{"b"}, needsReconcile: true},
		{name: "the source fails", update: source.Update{Err: errors.New("away")}, needsReconcile: true},
		{name: "the source recovers", update: updateWith(a, b), want: []string{"a", "b"}, needsReconcile: true},
		{name: "a client network is added", update: withNetwork, needsReconcile: true},
	} {
		changed := f.store(&step.update)
		if got := names(changed.healthChanged); !slices.Equal(got, step.want) {
			t.Errorf("%s: the changed sets are %q, want %q", step.name, got, step.want)
		}
		if changed.needsReconcile != step.needsReconcile {
			t.Errorf("%s: needsReconcile is %v, want %v", step.name, changed.needsReconcile, step.needsReconcile)
		}
	}
}
