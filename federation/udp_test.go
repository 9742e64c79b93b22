package federation

import (
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/peering/pb"
)

// configWithBlockedUDP returns a configuration that simulates blocked UDP: nothing listens at the advertised gossip address.
func configWithBlockedUDP(t *testing.T) Config {
	t.Helper()
	cfg := Config{}
	cfg.Listen.Gossip = freeAddress(t)
	return cfg
}

func TestBlockedUDPIsToleratedAndReported(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	p := newPlace(t, "us-west", "a")
	if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
		t.Fatal(err)
	}
	a := startWith(t, p, configWithBlockedUDP(t))
	await.True(t, patience, "the first replica is ready", func() bool { return len(a.ready.WaitingFor()) == 0 })

	all := []*agent{a}
	for _, name := range []string{"us-west b", "us-west c", "eu-central a"} {
		region, name, _ := strings.Cut(name, " ")
		p := newPlace(t, region, name)
		result, err := Join(t.Context(), JoinOptions{Place: p, Token: a.invite(t), Try: true})
		if err != nil {
			t.Fatal(err)
		}
		want := "UDP from this machine to replica a of us-west (" + a.info.Replica.GossipAddress + ") does not arrive, while TCP does"
		if !slices.ContainsFunc(result.Warnings, func(w string) bool { return strings.HasPrefix(w, want) }) {
			t.Errorf("expected join to warn that %q, found %q", want, result.Warnings)
		}
		if slices.ContainsFunc(result.Warnings, func(w string) bool { return strings.Contains(w, "to this machine does not") }) {
			t.Errorf("expected join to find that UDP arrives here, found %q", result.Warnings)
		}
		one := startWith(t, p, configWithBlockedUDP(t))
		await.True(t, longTimeout, region+"/"+name+" is ready", func() bool { return len(one.ready.WaitingFor()) == 0 })
		all = append(all, one)
	}
	await.True(t, longTimeout, "three voters", func() bool { return voters(a) == 3 })
	eu := all[3]
	await.True(t, patience, "the regions measure how far they are apart", func() bool {
		return a.gossip.RTT("eu-central") > 0 && eu.gossip.RTT("us-west") > 0
	})
	for _, one := range all {
		who := one.info.Replica.Region + "/" + one.info.Replica.Name
		var problems []string
		ok := func() bool {
			found, err := one.operatorServer().Check(t.Context(), &pb.CheckRequest{})
			directions, losses := 0, 0
			problems = nil
			for _, p := range found.GetProblems() {
				problems = append(problems, p.GetCode()+": "+p.GetFound())
				switch {
				case p.GetCode() == "udp-blocked" && p.GetSubject() == "replica "+one.info.Replica.Name:
					directions++
				case strings.Contains(p.GetAction(), "region recover"), slices.Contains([]string{"replica-dead", "quorum-lost", "region-silent", "region-out", "isolated"}, p.GetCode()):
					losses++
				}
			}
			return err == nil && directions == 2 && losses == 0
		}
		await.True(t, patience, "the check of "+who+" names UDP, both ways, and takes nothing for lost", ok)
		t.Log(who, problems)
	}
}

// The join tests the connectivity of a replica that advertises a host name too.
func TestJoinTestsHostNameAddress(t *testing.T) {
	t.Parallel()
	p := newPlace(t, "us-west", "a")
	if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
		t.Fatal(err)
	}
	a := startWith(t, p, configWithBlockedUDP(t))
	await.True(t, patience, "the first replica is ready", func() bool { return len(a.ready.WaitingFor()) == 0 })
	b := newPlace(t, "us-west", "b")
	b.PeerAddress, b.GossipAddress = "localhost"+wildcardAddress(t, b.PeerAddress), "localhost"+wildcardAddress(t, b.GossipAddress)
	result, err := Join(t.Context(), JoinOptions{Place: b, Token: a.invite(t), Try: true})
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
}
