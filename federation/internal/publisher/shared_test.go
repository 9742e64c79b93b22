package publisher

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/probe"
)

// threeSources is an owner with a services file, Kubernetes and machines, which all have the service n/a.
type threeSources struct {
	*testing.T
	*Publisher
	ledger *sourceLedger
	gossip *loud
	feeds  map[string]*Feed
}

func newThreeSources(t *testing.T, mergeKubernetes bool) *threeSources {
	p, ledger, gossip := publisherOfSources(t, "file", "kube")
	p.MergeKubernetes = mergeKubernetes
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

func (s *threeSources) say(origin string, u source.Update) {
	s.take(s.feeds[origin], u)
	s.reconcile(s.Context())
	s.compare(s.Context(), everything()) // as after a change of the catalog
}

func (s *threeSources) has(origin string, health ...catalog.Health) {
	s.say(origin, saying(partOf(origin, health...)))
}

func (s *threeSources) expect(want string) {
	s.Helper()
	var words []string
	for _, b := range s.Published() {
		words = append(words, b.Set.Source+":")
		for _, e := range b.Set.Endpoints {
			words = append(words, e.ID)
		}
	}
	if got := strings.Join(words, " "); got != want {
		s.Fatalf("published %q, want %q; the cluster's fault is %q", got, want, s.ledger.fault)
	}
	writes := len(s.ledger.puts)
	s.compare(s.Context(), everything())
	if len(s.ledger.puts) != writes {
		s.Fatalf("it was written again: %+v", s.ledger.puts[writes:])
	}
}

func TestThreeSourcesContributeToOneService(t *testing.T) {
	s := newThreeSources(t, true)
	s.has("machine", catalog.Healthy)
	s.expect("machine: machine0")
	s.has("kube", catalog.Healthy)
	s.expect("kube: kube0 machine0")
	s.has("file", catalog.Healthy)
	s.expect("file: file0 kube0 machine0")
	s.say("kube", saying())
	s.expect("file: file0 machine0")
	s.has("kube", catalog.Healthy, catalog.Healthy)
	s.say("file", saying())
	s.expect("kube: kube0 kube1 machine0")
	s.say("kube", saying())
	s.expect("machine: machine0")
	s.say("machine", saying())
	s.expect("")
	if s.ledger.fault != "" {
		t.Errorf("the cluster's fault is %q", s.ledger.fault)
	}
}

func TestUnreadableSourceKeepsItsPart(t *testing.T) {
	s := newThreeSources(t, true)
	for _, origin := range []string{"file", "kube", "machine"} {
		s.has(origin, catalog.Healthy)
	}
	s.say("file", source.Update{Err: errors.New("unreadable")})
	s.say("kube", source.Update{Err: errors.New("unreachable")})
	s.has("machine", catalog.Healthy, catalog.Healthy)
	s.expect("file: file0 kube0 machine0 machine1")

	// After a change of the owner, the source of the machines first has no update, and then an incomplete one.
	s.machines = &Feed{Origin: "machine"}
	s.feeds["machine"] = s.machines
	s.say("file", saying())
	s.expect("kube: kube0 machine0 machine1")
	s.say("machine", source.Update{Unfinished: true})
	s.expect("kube: kube0 machine0 machine1")
	s.say("machine", saying())
	s.expect("kube: kube0")
}

func TestKubernetesJoinsAServiceOfTheFileOnlyOnRequest(t *testing.T) {
	for name, prepare := range map[string]func(*threeSources){
		"not requested": func(s *threeSources) {
			s.MergeKubernetes = false
			s.has("machine", catalog.Healthy)
		},
		"an older replica": func(s *threeSources) {
			s.Understands = func(protocol int) bool { return protocol < state.MachineProtocol }
		},
	} {
		s := newThreeSources(t, true)
		prepare(s)
		s.has("kube", catalog.Healthy)
		s.has("file", catalog.Healthy)
		s.say("machine", saying())
		s.expect("kube: kube0")
		if !strings.Contains(s.ledger.fault, `owned by source "kube"`) {
			t.Errorf("%s: the cluster's fault is %q", name, s.ledger.fault)
		}
	}
}

func TestAnExportThatDoesNotFitIsReported(t *testing.T) {
	s := newThreeSources(t, true)
	s.has("file", catalog.Healthy)
	headless := partOf("kube", catalog.Healthy)
	headless.Headless = true
	s.say("kube", saying(headless))
	s.expect("file: file0")
	if !strings.Contains(s.ledger.fault, "only one of them is headless") {
		t.Errorf("the cluster's fault is %q", s.ledger.fault)
	}
}

func TestEachSourceDecidesTheHealthOfItsOwnEndpoints(t *testing.T) {
	s := newThreeSources(t, true)
	checked := partOf("file", catalog.Unknown)
	checked.Check = &catalog.Check{Kind: catalog.CheckTCP}
	s.say("file", saying(checked))
	s.has("kube", catalog.Healthy)
	s.has("machine", catalog.Draining)
	expectSaid(t, s.gossip, "machine0 draining")
	for id, want := range map[string]bool{"file0": true, "kube0": false, "machine0": false} {
		if _, probed := s.prober.Health(probe.Key{Set: checked.SetKey, Endpoint: id}); probed != want {
			t.Errorf("%s is probed: %v", id, probed)
		}
	}
	writes := len(s.ledger.puts)
	s.has("machine", catalog.Healthy)
	s.has("kube", catalog.Unhealthy)
	expectSaid(t, s.gossip, "machine0 healthy", "kube0 unhealthy")
	if got := fmt.Sprint(s.Published()[0].Health); got != "[unknown unhealthy healthy]" || len(s.ledger.puts) != writes {
		t.Errorf("the health is %s, after %d writes", got, len(s.ledger.puts)-writes)
	}
}
