package publisher

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

func expectServices(t *testing.T, p *Publisher, want ...string) {
	t.Helper()
	var names []string
	for _, b := range p.Published() {
		names = append(names, b.Set.Service.Name)
	}
	slices.Sort(names)
	if !slices.Equal(names, want) {
		t.Errorf("the published services are %v, want %v", names, want)
	}
}

func expectEndpointCount(t *testing.T, p *Publisher, service string, want int) {
	t.Helper()
	if got := len(p.set(serviceName(service)).Endpoints); got != want {
		t.Errorf("service %s has %d endpoints, want %d", service, got, want)
	}
}

// An agent that has just started can read a half-written file. Its additions are published at once, but nothing is withdrawn
// until the file is finished.
func TestUnfinishedSourceWithdrawsNothing(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "file")
	prefix := func(s string) catalog.ClientPrefix { return catalog.ClientPrefix{Prefix: netip.MustParsePrefix(s)} }
	// Service a has two endpoints, and b has one. The half-written file lacks b and one endpoint of a, and adds c.
	whole := updateWith(setOf("file", "a", catalog.Healthy, catalog.Healthy), setOf("file", "b", catalog.Healthy))
	whole.Prefixes = []catalog.ClientPrefix{prefix("10.1.0.0/16")}
	p.handleUpdate(p.Feeds[0], whole)
	p.reconcile(t.Context())
	*p.Feeds[0] = Feed{Origin: "file"} // the agent restarts

	half := updateWith(setOf("file", "a", catalog.Healthy), setOf("file", "c", catalog.Healthy))
	half.Unfinished = true
	half.Prefixes = []catalog.ClientPrefix{prefix("10.2.0.0/16")}
	p.handleUpdate(p.Feeds[0], half)
	p.reconcile(t.Context())
	expectServices(t, p, "a", "b", "c")
	expectEndpointCount(t, p, "a", 2)
	if len(ledger.prefixes) != 2 {
		t.Errorf("half a file leaves the networks %v, want the old and the new one", ledger.prefixes)
	}
	writes := len(ledger.puts)
	p.compare(t.Context(), everything())
	if len(ledger.puts) != writes {
		t.Error("expected no further write for the services that were kept")
	}
	half.Unfinished = false
	p.handleUpdate(p.Feeds[0], half)
	p.reconcile(t.Context())
	expectServices(t, p, "a", "c")
	expectEndpointCount(t, p, "a", 1)
	if len(ledger.prefixes) != 1 {
		t.Errorf("the finished file leaves the networks %v, want only the new one", ledger.prefixes)
	}
}

// A source that cannot list all its services still updates the endpoints of those that it knows.
func TestUnlistedSourceWithdrawsNothing(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "file")
	// Service a has two endpoints, and b has one. The incomplete update then lacks b, and one endpoint of a.
	p.handleUpdate(p.Feeds[0], updateWith(setOf("file", "a", catalog.Healthy, catalog.Healthy), setOf("file", "b", catalog.Healthy)))
	p.reconcile(t.Context())
	some := updateWith(setOf("file", "a", catalog.Healthy))
	some.Unlisted = "no list"
	p.handleUpdate(p.Feeds[0], some)
	p.reconcile(t.Context())
	expectServices(t, p, "a", "b")
	expectEndpointCount(t, p, "a", 1)
	if ledger.fault != "no list" {
		t.Errorf("the fault is %q, want %q", ledger.fault, "no list")
	}
	some.Unlisted = ""
	p.handleUpdate(p.Feeds[0], some)
	p.reconcile(t.Context())
	expectServices(t, p, "a")
	if ledger.fault != "" {
		t.Errorf("with a complete list the fault is %q, want none", ledger.fault)
	}
}

// A source is silent if it does not mention services, as a file with only client networks. That is a fault only if it has
// published services before.
func TestSilentSourceKeepsServicesAndUpdatesNetworks(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "file")
	since := time.Unix(5, 0).UTC()
	silent := source.Update{
		NoServices: "no services in it",
		StaleSince: since,
		Prefixes:   []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.1.0.0/16")}},
	}
	p.handleUpdate(p.Feeds[0], silent)
	p.reconcile(t.Context())
	if ledger.fault != "" || len(ledger.prefixes) != 1 {
		t.Errorf("a file that never had services: fault %q, networks %v; want no fault and one network", ledger.fault, ledger.prefixes)
	}
	p.handleUpdate(p.Feeds[0], updateWith(setOf("file", "a", catalog.Healthy)))
	p.reconcile(t.Context())
	p.handleUpdate(p.Feeds[0], silent)
	p.reconcile(t.Context())
	expectServices(t, p, "a")
	if ledger.fault != silent.NoServices || !ledger.since.Equal(since) {
		t.Errorf("the fault is %q since %s, want %q since %s", ledger.fault, ledger.since, silent.NoServices, since)
	}
	if len(ledger.prefixes) != 1 {
		t.Errorf("the networks are %v, want one", ledger.prefixes)
	}
}

// A failing source normally keeps its published services. If it has none, the recorded fault must say so.
func TestFailingSourceWithNothingPublished(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "file")
	p.handleUpdate(p.Feeds[0], source.Update{Err: errors.New("blank"), StaleSince: time.Unix(5, 0)})
	p.reconcile(t.Context())
	if !strings.Contains(ledger.fault, "blank; there is nothing to keep") {
		t.Errorf("found %q, expected the fault to say that nothing is published", ledger.fault)
	}
}
