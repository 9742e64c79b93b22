package publisher

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/probe"
)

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

func (l *sourceLedger) PutSets(ctx context.Context, _, origin string, _ uint64, ch source.Changes) error {
	if l.hang != nil {
		select {
		case <-l.hang:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.puts, l.origins = append(l.puts, ch), append(l.origins, origin)
	l.seq++
	d := catalog.Delta{Region: "r", Version: catalog.Version{Epoch: 1, Seq: l.seq}}
	for i := range ch.Upserts {
		d.Upserts = append(d.Upserts, catalog.Record{Set: &ch.Upserts[i]})
	}
	for _, k := range ch.Deletes {
		r := catalog.Record{Set: &catalog.EndpointSet{SetKey: k}}
		d.Deletes = append(d.Deletes, r.Key())
	}
	return l.c.Apply(d, time.Now())
}

func (l *sourceLedger) ReplaceSets(ctx context.Context, cluster, origin string, term uint64, ch source.Changes) error {
	return l.PutSets(ctx, cluster, origin, term, ch)
}

func (l *sourceLedger) FoldHealth(context.Context, string, catalog.HealthVersion, []catalog.HealthChange) error {
	return errors.New("no leader")
}

func (l *sourceLedger) DescribeCluster(_ context.Context, cluster string, _ uint64, prefixes []catalog.ClientPrefix, fault string, since time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.prefixes, l.fault, l.since = prefixes, fault, since
	l.seq++
	return l.c.Apply(catalog.Delta{Region: "r", Version: catalog.Version{Epoch: 1, Seq: l.seq}, Upserts: []catalog.Record{{Cluster: &catalog.Cluster{
		Name: cluster, HealthOwner: "a", HealthTerm: 256, Prefixes: prefixes, SourceError: fault, StaleSince: since}}}}, time.Now())
}

func (l *sourceLedger) Audit(_ context.Context, action, cluster, detail string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.audit = append(l.audit, action+" "+cluster+": "+detail)
	return nil
}

// loud records the gossiped health changes.
type loud struct {
	mu      sync.Mutex
	changes []catalog.HealthChange
}

func (h *loud) BroadcastHealth(d catalog.HealthDelta) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.changes = append(h.changes, d.Changes...)
}

func (h *loud) BroadcastResync(string, catalog.HealthVersion) {}

// said returns the changes that were gossiped since the last call.
func (h *loud) said() (out []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, ch := range h.changes {
		out = append(out, fmt.Sprint(ch.Endpoint, " ", ch.Health))
	}
	h.changes = nil
	return out
}

// publisherOfSources returns a publisher that owns its cluster, with one source for each origin.
func publisherOfSources(t testing.TB, origins ...string) (*Publisher, *sourceLedger, *loud) {
	t.Helper()
	c := catalog.New("r", "r")
	snap := catalog.Snapshot{Region: "r", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{{Cluster: &catalog.Cluster{Name: "c", HealthOwner: "a", HealthTerm: 256}}}}
	if err := c.Reset(snap, time.Now()); err != nil {
		t.Fatal(err)
	}
	l, h := &sourceLedger{c: c, seq: 1}, &loud{}
	var feeds []*Feed
	for _, o := range origins {
		feeds = append(feeds, &Feed{Origin: o})
	}
	d := New(Config{Self: catalog.Replica{Name: "a", Region: "r", Cluster: "c"}, Catalog: c, Ledger: l, Gossip: h, Feeds: feeds,
		Alive: func(string) bool { return true }, HaveLeader: func() bool { return true }, Understands: func(int) bool { return true }, Log: slog.New(slog.DiscardHandler)},
		func(context.Context, probe.Target) error { return nil }, nil)
	d.owned, d.owns, d.epoch = ownership{"a", 256}, true, 1
	return d, l, h
}

// setOf is a set of a source without a check, with an endpoint for each health.
func setOf(origin, name string, health ...catalog.Health) catalog.EndpointSet {
	s := catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: "c", Service: catalog.ServiceName{Namespace: "n", Name: name}}, Source: origin,
		Ports: []catalog.Port{{Name: "http", Number: 80, Protocol: catalog.TCP}}, CreatedAt: time.Unix(1, 0),
	}
	for i, h := range health {
		s.Endpoints = append(s.Endpoints, catalog.Endpoint{ID: fmt.Sprint("e", i), Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), Weight: 1, Health: h})
	}
	return s
}

func saying(sets ...catalog.EndpointSet) source.Update {
	var u source.Update
	for i := range sets {
		u.Sets = append(u.Sets, &sets[i])
	}
	return u
}

func expectSaid(t *testing.T, h *loud, want ...string) {
	t.Helper()
	if got := h.said(); !slices.Equal(got, want) {
		t.Errorf("gossiped %q, expected %q", got, want)
	}
}

func expectHealth(t *testing.T, d *Publisher, name string, want ...catalog.Health) {
	t.Helper()
	if got := d.Catalog.Service(catalog.ServiceName{Namespace: "n", Name: name}).Backends[0].Health; !slices.Equal(got, want) {
		t.Errorf("health of %s is %s, expected %s", name, got, want)
	}
}

func TestSourceHealthIsGossipedWithoutWrite(t *testing.T) {
	d, l, h := publisherOfSources(t, "kube")
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Healthy, catalog.Healthy), setOf("kube", "b", catalog.Healthy)))
	expectSaid(t, h) // the sets are not published yet
	d.reconcile(t.Context())
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Healthy, catalog.Unhealthy), setOf("kube", "b", catalog.Healthy)))
	expectSaid(t, h, "e1 unhealthy")
	d.reconcile(t.Context())
	d.assert(everything())
	expectSaid(t, h)
	if len(l.puts) != 1 {
		t.Errorf("%d writes, expected the first alone", len(l.puts))
	}
	expectHealth(t, d, "a", catalog.Healthy, catalog.Unhealthy)
}

func TestSourceHealthDoesNotWaitForBlockedWrite(t *testing.T) {
	d, l, h := publisherOfSources(t, "kube")
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Healthy)))
	d.reconcile(t.Context())
	l.hang = make(chan struct{})
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Healthy, catalog.Healthy)))
	done := make(chan struct{})
	go func() {
		defer close(done)
		d.reconcile(t.Context())
	}()
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Unhealthy, catalog.Healthy)))
	expectSaid(t, h, "e0 unhealthy")
	expectHealth(t, d, "a", catalog.Unhealthy)
	close(l.hang)
	<-done
	expectHealth(t, d, "a", catalog.Unhealthy, catalog.Healthy)
}

func TestNewEndpointKeepsHealthOfOthers(t *testing.T) {
	d, l, h := publisherOfSources(t, "kube")
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Healthy)))
	d.reconcile(t.Context())
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Unhealthy, catalog.Unhealthy)))
	expectSaid(t, h, "e0 unhealthy")
	d.reconcile(t.Context())
	expectHealth(t, d, "a", catalog.Unhealthy, catalog.Unhealthy)
	written := l.puts[1].Upserts[0].Endpoints
	if written[0].Health != catalog.Healthy || written[1].Health != catalog.Unhealthy {
		t.Errorf("written with %s and %s: the first was flipped, which the write must not undo or repeat", written[0].Health, written[1].Health)
	}
}

func TestHealthChangeDuringWriteIsGossipedAfterwards(t *testing.T) {
	d, l, h := publisherOfSources(t, "kube")
	l.hang = make(chan struct{})
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Unhealthy)))
	done := make(chan struct{})
	go func() {
		defer close(done)
		d.reconcile(t.Context())
	}()
	close(l.hang)
	<-done
	back := saying(setOf("kube", "a", catalog.Healthy))
	d.Feeds[0].note(&back)
	d.assert(everything())
	expectSaid(t, h, "e0 healthy")
	expectHealth(t, d, "a", catalog.Healthy)
}

func TestDrainingByGossipIsReversible(t *testing.T) {
	for name, published := range map[string]catalog.Health{"published healthy": catalog.Healthy, "published draining": catalog.Draining} {
		t.Run(name, func(t *testing.T) {
			d, _, _ := publisherOfSources(t, "kube")
			d.take(d.Feeds[0], saying(setOf("kube", "a", published)))
			d.reconcile(t.Context())
			d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Draining)))
			d.assert(everything())
			d.Catalog.SetProbed(setOf("kube", "a").SetKey, map[string]catalog.Health{"e0": catalog.Healthy})
			expectHealth(t, d, "a", catalog.Draining)
			d.Catalog.SetProbed(setOf("kube", "a").SetKey, nil)
			d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Healthy)))
			expectHealth(t, d, "a", catalog.Healthy)
		})
	}
}

func TestNewOwnerAssertsSourceHealth(t *testing.T) {
	d, _, h := publisherOfSources(t, "kube")
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Healthy, catalog.Healthy)))
	d.reconcile(t.Context())
	d.owns = false
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Healthy, catalog.Unhealthy)))
	d.assert(everything())
	expectSaid(t, h) // another replica is the owner
	d.owns, d.owned.term = true, 512
	d.assert(everything())
	expectSaid(t, h, "e1 unhealthy")
	d.take(d.Feeds[0], source.Update{Err: errors.New("away"), StaleSince: time.Unix(5, 0)})
	d.emit([]catalog.HealthChange{{Service: setOf("", "a").Service, Endpoint: "e1", Health: catalog.Healthy}})
	h.said()
	d.assert(everything())
	expectSaid(t, h) // an unreadable source's last state is not asserted
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Healthy, catalog.Unhealthy)))
	expectSaid(t, h, "e1 unhealthy")
}

// A replica that restarts and becomes the owner again may only then receive a health change of the interim owner, which its own
// source has already superseded.
func TestLateChangeOfFormerOwnerIsCorrectedBySource(t *testing.T) {
	d, _, h := publisherOfSources(t, "kube")
	d.take(d.Feeds[0], saying(setOf("kube", "a", catalog.Healthy, catalog.Healthy)))
	d.reconcile(t.Context())
	d.owned.term, d.gossiped.said = 512, time.Now()
	late := catalog.HealthChange{Service: setOf("", "a").Service, Endpoint: "e1", Health: catalog.Unhealthy,
		Version: catalog.HealthVersion{Epoch: 1, Term: 259, Seq: 7}}
	d.Catalog.ApplyHealth(catalog.HealthDelta{Cluster: "c", Changes: []catalog.HealthChange{late}}, time.Now())
	expectHealth(t, d, "a", catalog.Healthy, catalog.Unhealthy)
	d.fold(t.Context())
	expectSaid(t, h, "e1 healthy")
	expectHealth(t, d, "a", catalog.Healthy, catalog.Healthy)
}

func TestLateChangeOfFormerOwnerIsCorrectedByProbes(t *testing.T) {
	d, c := publisherOf(t, 1, 2, &fakeLedger{folded: map[string]catalog.HealthVersion{}})
	d.owned.term = 512
	d.retarget(everything()) // the probes start from the catalog's health
	late := flipped("e1", catalog.Unhealthy)
	late[0].Version = catalog.HealthVersion{Epoch: 1, Term: 259, Seq: 7}
	c.ApplyHealth(catalog.HealthDelta{Cluster: "c", Changes: late}, time.Now())
	d.fold(t.Context())
	if h := c.Service(aService).Backends[0].Health[1]; h != catalog.Healthy {
		t.Errorf("the owner's check found the endpoint healthy, and it counts as %s", h)
	}
}

func TestSourceHealthIsIgnoredForCheckedOrForeignSets(t *testing.T) {
	d, _, h := publisherOfSources(t, "kube", "file")
	checked := setOf("kube", "checked", catalog.Healthy)
	checked.Check = &catalog.Check{Kind: catalog.CheckTCP, Interval: time.Second, Timeout: time.Second, HealthyThreshold: 1, UnhealthyThreshold: 1}
	d.take(d.Feeds[0], saying(checked))
	d.take(d.Feeds[1], saying(setOf("file", "mine", catalog.Healthy)))
	d.reconcile(t.Context())
	checked.Endpoints = slices.Clone(checked.Endpoints)
	checked.Endpoints[0].Health = catalog.Unhealthy
	d.take(d.Feeds[0], saying(checked, setOf("kube", "mine", catalog.Unhealthy)))
	expectSaid(t, h)
	expectHealth(t, d, "mine", catalog.Healthy)
}

func TestSourcesAreIndependent(t *testing.T) {
	d, l, _ := publisherOfSources(t, "file", "kube")
	prefix := func(s string) []catalog.ClientPrefix {
		return []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix(s)}}
	}
	d.take(d.Feeds[0], source.Update{Sets: saying(setOf("file", "a", catalog.Healthy)).Sets, Prefixes: prefix("10.1.0.0/16")})
	d.reconcile(t.Context())
	if len(l.prefixes) != 0 {
		t.Error("described before all sources have spoken")
	}
	d.take(d.Feeds[1], source.Update{Sets: saying(setOf("kube", "a", catalog.Healthy), setOf("kube", "b", catalog.Healthy)).Sets, Prefixes: prefix("10.2.0.0/16")})
	d.reconcile(t.Context())
	if len(l.prefixes) != 2 || !strings.Contains(l.fault, "owned by source \"file\"") {
		t.Errorf("networks %v, fault %q: expected both networks, and a word on who owns a", l.prefixes, l.fault)
	}
	since := time.Unix(77, 0)
	d.take(d.Feeds[1], source.Update{Err: errors.New("API server away"), StaleSince: since})
	d.take(d.Feeds[0], source.Update{Prefixes: prefix("10.1.0.0/16")})
	d.reconcile(t.Context())
	if len(l.prefixes) != 2 || l.fault != "API server away" || !l.since.Equal(since) {
		t.Errorf("networks %v, fault %q since %s", l.prefixes, l.fault, l.since)
	}
	if d.set(setOf("", "a").Service) != nil || d.set(setOf("", "b").Service) == nil {
		t.Error("the file lost its service, and the source that cannot be read none")
	}
}

func TestUnsupportedFieldsAreOmitted(t *testing.T) {
	d, l, _ := publisherOfSources(t, "kube")
	known := state.MinProtocol
	d.Understands = func(protocol int) bool { return protocol <= known }
	sticky := setOf("kube", "a", catalog.Healthy)
	sticky.AffinitySeconds, sticky.Identities = 60, []string{"shop/checkout"}
	sticky.Properties = &catalog.Properties{Labels: map[string]string{"team": "checkout"}}
	sticky.Check = &catalog.Check{Interval: time.Second, Timeout: time.Second, HealthyThreshold: 1, UnhealthyThreshold: 1}
	sticky.Check.Ask(catalog.CheckHTTP, catalog.CheckDetail{TLS: true})
	d.take(d.Feeds[0], saying(sticky))
	d.reconcile(t.Context())
	d.reconcile(t.Context())
	if found := d.set(sticky.Service); len(l.puts) != 1 || found.AffinitySeconds != 0 || found.Properties != nil {
		t.Fatalf("%d writes, affinity %d, properties %v", len(l.puts), found.AffinitySeconds, found.Properties)
	}
	known = state.AffinityProtocol
	d.reconcile(t.Context())
	if found := d.set(sticky.Service); found.AffinitySeconds != 60 || found.Properties != nil {
		t.Errorf("protocol %d: affinity %d, properties %v", known, found.AffinitySeconds, found.Properties)
	}
	known = state.PropertiesProtocol
	d.reconcile(t.Context())
	found := d.set(sticky.Service)
	if !found.Properties.Equal(sticky.Properties) || sticky.AffinitySeconds != 60 || sticky.Properties == nil {
		t.Error("they are not written once they can be")
	}
	if found.Check.Asks() != catalog.CheckTCP || found.Check.Detail.TLS {
		t.Errorf("protocol %d: expected a check that older replicas know, found %+v", known, found.Check)
	}
	known = state.ChecksProtocol
	d.reconcile(t.Context())
	if found := d.set(sticky.Service); *found.Check != *sticky.Check || found.Check.Kind != catalog.CheckTCP || found.Check.Asks() != catalog.CheckHTTP {
		t.Errorf("protocol %d: expected the check as it is, found %+v", known, found.Check)
	}
	before := d.set(sticky.Service).Identities
	known = state.IdentitiesProtocol
	d.reconcile(t.Context())
	if after := d.set(sticky.Service).Identities; len(before) != 0 || len(after) != 1 {
		t.Errorf("expected identities from protocol %d on, found %v and then %v", known, before, after)
	}
}

func TestFeedReportsOnlyChangedSets(t *testing.T) {
	a, b := setOf("kube", "a", catalog.Healthy), setOf("kube", "b", catalog.Healthy)
	f := &Feed{Origin: "kube"}
	names := func(sets []*catalog.EndpointSet) (out []string) {
		for _, s := range sets {
			out = append(out, s.Service.Name)
		}
		return out
	}
	for i, c := range []struct {
		u    source.Update
		want []string
		more bool
	}{
		{saying(a, b), []string{"a", "b"}, true},
		{saying(a, setOf("kube", "b", catalog.Unhealthy)), []string{"b"}, false},
		{saying(a, setOf("kube", "b", catalog.Unhealthy)), nil, false},
		{saying(a), nil, true},
		{saying(b), []string{"b"}, true},
		{source.Update{Err: errors.New("away")}, nil, true},
		{saying(a, b), []string{"a", "b"}, true},
		{source.Update{Sets: saying(a, b).Sets, Prefixes: make([]catalog.ClientPrefix, 1)}, nil, true},
	} {
		if n := f.note(&c.u); !slices.Equal(names(n.turned), c.want) || n.more != c.more {
			t.Errorf("update %d touches %q and more is %v, expected %q and %v", i, names(n.turned), n.more, c.want, c.more)
		}
	}
}
