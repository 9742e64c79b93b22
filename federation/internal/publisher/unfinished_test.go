package publisher

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/source"
)

func services(p *Publisher) (names []string) {
	for _, b := range p.Published() {
		names = append(names, b.Set.Service.Name)
	}
	slices.Sort(names)
	return names
}

// An agent that has just started can read a half-written file. Only the region's Raft state then knows what was published before.
func TestUnfinishedSourceWithdrawsNothing(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "file")
	prefix := func(s string) catalog.ClientPrefix { return catalog.ClientPrefix{Prefix: netip.MustParsePrefix(s)} }
	whole := updateWith(setOf("file", "a", catalog.Healthy, catalog.Healthy), setOf("file", "b", catalog.Healthy))
	whole.Prefixes = []catalog.ClientPrefix{prefix("10.1.0.0/16")}
	p.take(p.Feeds[0], whole)
	p.reconcile(t.Context())
	*p.Feeds[0] = Feed{Origin: "file"} // the agent restarts

	half := updateWith(setOf("file", "a", catalog.Healthy), setOf("file", "c", catalog.Healthy))
	half.Unfinished, half.Prefixes = true, []catalog.ClientPrefix{prefix("10.2.0.0/16")}
	p.take(p.Feeds[0], half)
	p.reconcile(t.Context())
	if got := services(p); !slices.Equal(got, []string{"a", "b", "c"}) || len(p.set(setOf("", "a").Service).Endpoints) != 2 || len(ledger.prefixes) != 2 {
		t.Errorf("half a file leaves %v, %d endpoints of a and networks %v; expected nothing to go, and c", got, len(p.set(setOf("", "a").Service).Endpoints), ledger.prefixes)
	}
	writes := len(ledger.puts)
	p.compare(t.Context(), everything())
	if len(ledger.puts) != writes {
		t.Error("expected no further write for the services that were kept")
	}
	half.Unfinished = false
	p.take(p.Feeds[0], half)
	p.reconcile(t.Context())
	if got := services(p); !slices.Equal(got, []string{"a", "c"}) || len(p.set(setOf("", "a").Service).Endpoints) != 1 || len(ledger.prefixes) != 1 {
		t.Errorf("the finished file leaves %v and networks %v; expected b, an endpoint of a and a network to be gone", got, ledger.prefixes)
	}
}

// A source that cannot list all its services still updates the endpoints of those that it knows.
func TestUnlistedSourceWithdrawsNothing(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "file")
	p.take(p.Feeds[0], updateWith(setOf("file", "a", catalog.Healthy, catalog.Healthy), setOf("file", "b", catalog.Healthy)))
	p.reconcile(t.Context())
	some := updateWith(setOf("file", "a", catalog.Healthy))
	some.Unlisted = "no list"
	p.take(p.Feeds[0], some)
	p.reconcile(t.Context())
	if got := services(p); !slices.Equal(got, []string{"a", "b"}) || len(p.set(setOf("", "a").Service).Endpoints) != 1 || ledger.fault != "no list" {
		t.Errorf("services %v, %d endpoints of a, fault %q; expected one endpoint to go, nothing else, and to be told why", got, len(p.set(setOf("", "a").Service).Endpoints), ledger.fault)
	}
	some.Unlisted = ""
	p.take(p.Feeds[0], some)
	p.reconcile(t.Context())
	if got := services(p); !slices.Equal(got, []string{"a"}) || ledger.fault != "" {
		t.Errorf("services %v, fault %q; expected b to go", got, ledger.fault)
	}
}

// A source is silent if it does not mention services, as a file with only client networks. That is a fault only if it has
// published services before.
func TestSilentSourceKeepsServicesAndUpdatesNetworks(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "file")
	since := time.Unix(5, 0).UTC()
	silent := source.Update{Silent: "no services in it", StaleSince: since, Prefixes: []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.1.0.0/16")}}}
	p.take(p.Feeds[0], silent)
	p.reconcile(t.Context())
	if ledger.fault != "" || len(ledger.prefixes) != 1 {
		t.Errorf("a file that has clients alone, and never had more, is said to be wrong: %q, networks %v", ledger.fault, ledger.prefixes)
	}
	p.take(p.Feeds[0], updateWith(setOf("file", "a", catalog.Healthy)))
	p.reconcile(t.Context())
	p.take(p.Feeds[0], silent)
	p.reconcile(t.Context())
	if got := services(p); !slices.Equal(got, []string{"a"}) || ledger.fault != silent.Silent || !ledger.since.Equal(since) || len(ledger.prefixes) != 1 {
		t.Errorf("services %v, fault %q since %s, networks %v; expected a to stay, and to be told why", got, ledger.fault, ledger.since, ledger.prefixes)
	}
}

func TestFailingSourceWithNothingPublished(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "file")
	p.take(p.Feeds[0], source.Update{Err: errors.New("blank"), StaleSince: time.Unix(5, 0)})
	p.reconcile(t.Context())
	if !strings.Contains(ledger.fault, "blank; there is nothing to keep") {
		t.Errorf("found %q, expected it to be told that nothing is published", ledger.fault)
	}
}
