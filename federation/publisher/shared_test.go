package publisher

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/probe"
)

// threeSources is an owner with a services file, Kubernetes and machines, which all have the service n/a.
type threeSources struct {
	*testing.T
	*Publisher
	ledger *sourceLedger
	gossip *recordingBroadcaster
	feeds  map[string]*Feed
}

func newThreeSources(t *testing.T) *threeSources {
	p, ledger, gossip := publisherOfSources(t, "file", "kube")
	p.MergeKubernetes = true
	p.machines = &Feed{Origin: "machine"}
	return &threeSources{t, p, ledger, gossip, map[string]*Feed{"file": p.Feeds[0], "kube": p.Feeds[1], "machine": p.machines}}
}

// partOf is a source's set of n/a, with endpoints that no other source has.
func partOf(origin string, health ...catalog.Health) catalog.EndpointSet {
	set := setOf(origin, "a", health...)
	for i := range set.Endpoints {
		e := &set.Endpoints[i]
		e.ID = fmt.Sprint(origin, i)
		e.Address = netip.AddrFrom4([4]byte{10, 0, origin[0], byte(i)})
		if origin == "machine" {
			e.Origin = "machine/token/key"
		}
	}
	return set
}

func (s *threeSources) update(origin string, u source.Update) {
	s.handleUpdate(s.feeds[origin], u)
	s.reconcile(s.Context())
	s.compare(s.Context(), everything()) // as after a change of the catalog
}

func (s *threeSources) report(origin string, health ...catalog.Health) {
	s.update(origin, updateWith(partOf(origin, health...)))
}

type publishedSet struct {
	Source    string
	Endpoints []string
}

// expect checks the published sets, and that another comparison writes nothing.
func (s *threeSources) expect(want ...publishedSet) {
	s.Helper()
	var got []publishedSet
	for _, b := range s.Published() {
		set := publishedSet{Source: b.Set.Source}
		for _, e := range b.Set.Endpoints {
			set.Endpoints = append(set.Endpoints, e.ID)
		}
		got = append(got, set)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		s.Fatalf("the cluster's fault is %q; published sets (-want +got):\n%s", s.ledger.fault, diff)
	}
	writes := len(s.ledger.puts)
	s.compare(s.Context(), everything())
	if len(s.ledger.puts) != writes {
		s.Fatalf("it was written again: %+v", s.ledger.puts[writes:])
	}
}

// The merged set has the endpoints of all sources. It belongs to the first of these that has the service: the file, Kubernetes, or
// machines. s.report gives a source one endpoint for each health value, and an empty updateWith() withdraws its endpoints.
func TestThreeSourcesContributeToOneService(t *testing.T) {
	s := newThreeSources(t)
	s.report("machine", catalog.Healthy)
	s.expect(publishedSet{Source: "machine", Endpoints: []string{"machine0"}})
	s.report("kube", catalog.Healthy)
	s.expect(publishedSet{Source: "kube", Endpoints: []string{"kube0", "machine0"}})
	s.report("file", catalog.Healthy)
	s.expect(publishedSet{Source: "file", Endpoints: []string{"file0", "kube0", "machine0"}})
	s.update("kube", updateWith())
	s.expect(publishedSet{Source: "file", Endpoints: []string{"file0", "machine0"}})
	s.report("kube", catalog.Healthy, catalog.Healthy)
	s.update("file", updateWith())
	s.expect(publishedSet{Source: "kube", Endpoints: []string{"kube0", "kube1", "machine0"}})
	s.update("kube", updateWith())
	s.expect(publishedSet{Source: "machine", Endpoints: []string{"machine0"}})
	s.update("machine", updateWith())
	s.expect()
	if s.ledger.fault != "" {
		t.Errorf("the cluster's fault is %q", s.ledger.fault)
	}
}

// Three sources add endpoints to one service; each ID starts with its source's name. A source that is unreadable or incomplete
// keeps its endpoints, while the other sources still change theirs.
func TestUnreadableSourceKeepsItsPart(t *testing.T) {
	s := newThreeSources(t)
	for _, origin := range []string{"file", "kube", "machine"} {
		s.report(origin, catalog.Healthy)
	}
	s.update("file", source.Update{Err: errors.New("unreadable")})
	s.update("kube", source.Update{Err: errors.New("unreachable")})
	s.report("machine", catalog.Healthy, catalog.Healthy)
	s.expect(publishedSet{Source: "file", Endpoints: []string{"file0", "kube0", "machine0", "machine1"}})

	// Simulate that this replica has just taken over the cluster: its machine source first has no update, and then an incomplete
	// one.
	s.machines = &Feed{Origin: "machine"}
	s.feeds["machine"] = s.machines
	s.update("file", updateWith()) // the file drops the service, so the set passes to Kubernetes
	s.expect(publishedSet{Source: "kube", Endpoints: []string{"kube0", "machine0", "machine1"}})
	s.update("machine", source.Update{Unfinished: true})
	s.expect(publishedSet{Source: "kube", Endpoints: []string{"kube0", "machine0", "machine1"}})
	s.update("machine", updateWith()) // only a complete, empty list removes the machines' endpoints
	s.expect(publishedSet{Source: "kube", Endpoints: []string{"kube0"}})
}

// The file and Kubernetes share a service only if MergeKubernetes is set. Otherwise Kubernetes, which
// publishes first here, keeps the service, and the file's is reported as a conflict.
func TestKubernetesJoinsAServiceOfTheFileOnlyOnRequest(t *testing.T) {
	s := newThreeSources(t)
	s.MergeKubernetes = false
	s.report("machine", catalog.Healthy) // sharing the service with a machine must not let the file in
	s.report("kube", catalog.Healthy)
	s.report("file", catalog.Healthy)
	s.update("machine", updateWith()) // withdraws the machine's endpoint, if any
	s.expect(publishedSet{Source: "kube", Endpoints: []string{"kube0"}})
	if !strings.Contains(s.ledger.fault, `owned by source "kube"`) {
		t.Errorf("the cluster's fault is %q, want it to name kube as the owner", s.ledger.fault)
	}
}

// A headless Kubernetes export cannot be merged with the file's ordinary service of the same name. It is left out, and the
// cluster's record says why.
func TestExportThatDoesNotFitIsReported(t *testing.T) {
	s := newThreeSources(t)
	s.report("file", catalog.Healthy)
	headless := partOf("kube", catalog.Healthy)
	headless.Headless = true
	s.update("kube", updateWith(headless))
	s.expect(publishedSet{Source: "file", Endpoints: []string{"file0"}})
	if !strings.Contains(s.ledger.fault, "only one of them is headless") {
		t.Errorf("the cluster's fault is %q", s.ledger.fault)
	}
}

// The file's health check applies only to the file's endpoint. The other sources report health themselves, by gossip alone.
func TestEachSourceDecidesTheHealthOfItsOwnEndpoints(t *testing.T) {
	s := newThreeSources(t)
	checked := partOf("file", catalog.Unknown)
	checked.Check = &catalog.Check{Kind: catalog.CheckTCP}
	s.update("file", updateWith(checked))
	s.report("kube", catalog.Healthy)
	s.report("machine", catalog.Draining)
	expectGossiped(t, s.gossip, endpointHealth{"machine0", catalog.Draining})
	for id, want := range map[string]bool{"file0": true, "kube0": false, "machine0": false} {
		if _, probed := s.prober.Health(probe.Key{Set: checked.SetKey, Endpoint: id}); probed != want {
			t.Errorf("%s is probed: %v, want %v", id, probed, want)
		}
	}
	writes := len(s.ledger.puts)
	s.report("machine", catalog.Healthy)
	s.report("kube", catalog.Unhealthy)
	expectGossiped(t, s.gossip, endpointHealth{"machine0", catalog.Healthy}, endpointHealth{"kube0", catalog.Unhealthy})
	want := []catalog.Health{catalog.Unknown, catalog.Unhealthy, catalog.Healthy}
	if got := s.Published()[0].Health; !slices.Equal(got, want) || len(s.ledger.puts) != writes {
		t.Errorf("expected %s without a write, found %s after %d writes", want, got, len(s.ledger.puts)-writes)
	}
}
