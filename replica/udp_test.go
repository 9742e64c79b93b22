package replica

import (
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
)

// configWithBlockedUDP returns a configuration that simulates blocked UDP: nothing listens at the advertised gossip address.
func configWithBlockedUDP(t *testbed) Config {
	t.Helper()
	cfg := Config{}
	cfg.Listen.Gossip = freeAddress(t)
	return cfg
}

// No replica receives UDP. The federation must still form over TCP. join and check must report the blocked UDP, and check must
// not mistake it for the loss of a replica or a region.
func TestBlockedUDPIsToleratedAndReported(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		p := newPlace(t, "us-west", "a")
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		a := startWith(t, p, configWithBlockedUDP(t))
		await.True(t, waitTimeout, "the first replica is ready", func() bool { return len(a.ready.WaitingFor()) == 0 })

		all := []*agent{a}
		for _, joining := range []struct{ region, name string }{{"us-west", "b"}, {"us-west", "c"}, {"eu-central", "a"}} {
			region, name := joining.region, joining.name
			p := newPlace(t, region, name)
			result, err := Join(t.Context(), JoinOptions{Place: p, Token: a.joinToken(t), Try: true})
			if err != nil {
				t.Fatal(err)
			}
			want := "UDP from this machine to replica a of us-west (" + a.info.Replica.GossipAddress + ") does not arrive, while TCP does"
			if !slices.ContainsFunc(result.Warnings, func(w string) bool { return strings.HasPrefix(w, want) }) {
				t.Errorf("expected join to warn that %q, found %q", want, result.Warnings)
			}
			// During the join, the new machine listens at its advertised address. Its UDP is blocked only once its replica starts.
			if slices.ContainsFunc(result.Warnings, func(w string) bool { return strings.Contains(w, "to this machine does not") }) {
				t.Errorf("expected join to find that UDP arrives here, found %q", result.Warnings)
			}
			replica := startWith(t, p, configWithBlockedUDP(t))
			await.True(t, longTimeout, region+"/"+name+" is ready", func() bool { return len(replica.ready.WaitingFor()) == 0 })
			all = append(all, replica)
		}
		await.True(t, longTimeout, "three voters", func() bool { return hasThreeVoters(t, a) })
		eu := all[3]
		await.True(t, waitTimeout, "the regions measure how far they are apart", func() bool {
			return a.gossip.RTT("eu-central") > 0 && eu.gossip.RTT("us-west") > 0
		})
		for _, replica := range all {
			who := replica.info.Replica.Region + "/" + replica.info.Replica.Name
			var problems []string
			reportsOnlyBlockedUDP := func() bool {
				found, err := replica.operatorServer().Check(t.Context(), &pb.CheckRequest{})
				blockedDirections, falseAlarms := 0, 0
				problems = nil
				for _, p := range found.GetProblems() {
					problems = append(problems, p.GetCode()+": "+p.GetFound())
					switch {
					case p.GetCode() == "udp-blocked" && p.GetSubject() == "replica "+replica.info.Replica.Name:
						blockedDirections++
					case strings.Contains(p.GetAction(), "region recover"),
						slices.Contains([]string{"replica-dead", "quorum-lost", "region-silent", "region-out", "isolated"}, p.GetCode()):
						falseAlarms++
					}
				}
				return err == nil && blockedDirections == 2 && falseAlarms == 0
			}
			await.True(t, waitTimeout, "the check of "+who+" reports blocked UDP in both directions, and no outage", reportsOnlyBlockedUDP)
			t.Log(who, problems)
		}
	})
}

// A join also tests connectivity if the new replica advertises a host name. Only UDP to the first replica is blocked, so that
// must be the only warning about connectivity. Such warnings mention TCP.
func TestJoinTestsHostNameAddress(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		p := newPlace(t, "us-west", "a")
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		a := startWith(t, p, configWithBlockedUDP(t))
		await.True(t, waitTimeout, "the first replica is ready", func() bool { return len(a.ready.WaitingFor()) == 0 })
		b := newPlace(t, "us-west", "b")
		// wildcardAddress returns ":PORT". Try makes the join test the connectivity.
		b.PeerAddress, b.GossipAddress = "localhost"+wildcardAddress(t, b.PeerAddress), "localhost"+wildcardAddress(t, b.GossipAddress)
		result, err := Join(t.Context(), JoinOptions{Place: b, Token: a.joinToken(t), Try: true})
		if err != nil {
			t.Fatal(err)
		}
		var found []string
		for _, w := range result.Warnings {
			if strings.Contains(w, "TCP") {
				found = append(found, w)
			}
		}
		if len(found) != 1 || !strings.HasPrefix(found[0], "UDP from this machine to replica a of us-west") {
			t.Errorf("expected join to find that UDP to the first replica does not pass, and no other way; found %q", found)
		}
	})
}
