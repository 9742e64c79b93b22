package provenance

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

var noon = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

// The CA of west is tainted at noon. A credential is tainted if its creator used that CA during the period of the theft.
func TestChainTainted(t *testing.T) {
	former, active, other := identity.KeyID{1}, identity.KeyID{2}, identity.KeyID{3}
	// The period begins stolenFor before noon. It does not end with the taint, because the thief still has the key.
	for name, c := range map[string]struct {
		ca        identity.KeyID
		usedAgo   time.Duration // how long before noon the credential was created
		stolenFor time.Duration // the value of --since; zero taints every use of the keys that are still trusted
		want      bool
	}{
		"the active CA":                  {ca: active, usedAgo: 300 * time.Hour, want: true},
		"after the taint":                {ca: active, usedAgo: -time.Hour, stolenFor: time.Hour, want: true},
		"another region's CA":            {ca: other, usedAgo: time.Minute},
		"a CA that is no longer trusted": {ca: former, usedAgo: 400 * time.Hour},
		"that CA within --since":         {ca: former, usedAgo: 400 * time.Hour, stolenFor: 500 * time.Hour, want: true},
		"the active CA before --since":   {ca: active, usedAgo: 2 * time.Hour, stolenFor: time.Hour},
	} {
		plan := rotation.New("west", rotation.Key{ID: identity.KeyID{9}}, noon)
		plan.Regions = []rotation.KeyHistory{
			{Level: rotation.Intermediate, Region: "east", Keys: []rotation.Key{{ID: other, Phase: rotation.Active}}},
			{
				Level:  rotation.Intermediate,
				Region: "west",
				Keys:   []rotation.Key{{ID: former, Phase: rotation.Removed}, {ID: active, Phase: rotation.Active}},
			},
		}
		plan.Taint(rotation.Order{Level: rotation.Intermediate, Region: "west", StolenFor: c.stolenFor}, noon)
		// The chain also has a use of east's CA, which is not tainted. One tainted link must suffice.
		chain := Chain{linkOf(other, noon)}.with(Chain{linkOf(c.ca, noon.Add(-c.usedAgo))})
		if got := chain.Tainted(plan); got != c.want {
			t.Errorf("%s: expected tainted to be %t", name, c.want)
		}
	}
}

// A chain that overflows keeps the newest maxLinks CAs, each once. Even a full chain fits into an audit entry as a tag.
func TestChainKeepsTheLatestUseOfEachCAAndIsBounded(t *testing.T) {
	var chain Chain
	// Each CA is used twice in a row, which makes 1.5 times as many CAs as a chain can hold.
	const uses = 3 * maxLinks
	use := func(i int) Link { return linkOf(identity.KeyID{byte(i / 2)}, noon.Add(time.Duration(i)*time.Second)) }
	for i := range uses {
		chain = chain.with(Chain{use(i)})
	}
	if want := use(uses - 1); len(chain) != maxLinks || chain[0] != want || chain[1].CA == want.CA {
		t.Errorf("expected %d links that start with %v, found %d: %v", maxLinks, want, len(chain), chain[:2])
	}

	// The longest origin has an IPv6 address and a replica name of 63 characters.
	origin := "[2001:0db8:0000:0000:0000:0000:0000:0001]:65535 via replica " + strings.Repeat("r", 63)
	tagged := chain.Tag(origin)
	if _, err := state.NewEnvelope(state.Meta{ID: "1", From: tagged}, &state.RevokeToken{ID: "t"}); err != nil {
		t.Errorf("the longest tag does not fit into a command: %v", err)
	}
	if got, links := Untag(tagged); got != origin || !slices.Equal(links, chain[:maxTagged]) {
		t.Errorf("expected Untag to return the origin and the newest links, found %q and %v", got, links)
	}
}

func FuzzUntag(f *testing.F) {
	f.Add(Chain{linkOf(identity.KeyID{1}, noon)}.Tag("socket pid:1"))
	f.Fuzz(func(t *testing.T, tagged string) {
		if origin, _ := Untag(tagged); !strings.HasPrefix(tagged, origin) {
			t.Errorf("%q is not the start of %q", origin, tagged)
		}
	})
}

// When replicas are tainted (joined with stolen credentials), actor picks the replica that removes them, and hasQuorum says
// whether Raft would still work without them. A server's ID has the form NAME.DISK.
func TestRevokerRequiresUntaintedQuorum(t *testing.T) {
	// Among several dependable voters, the first by name replaces a tainted leader. Without any, the leader acts all the same.
	for name, c := range map[string]struct {
		voters     []string // the first one leads
		dependable []string // the replicas that answer and are not tainted; s is a standby
		actor      string   // the replica that must revoke: the leader, or a dependable voter in place of a tainted leader
		quorum     bool     // whether the dependable voters are a majority
	}{
		"a tainted follower":        {voters: []string{"b", "a", "c"}, dependable: []string{"a", "b"}, actor: "b", quorum: true},
		"a tainted leader":          {voters: []string{"a", "c", "b"}, dependable: []string{"b", "c", "s"}, actor: "b", quorum: true},
		"two of three are tainted":  {voters: []string{"a", "b", "c"}, dependable: []string{"c", "s"}, actor: "c"},
		"the only voter is tainted": {voters: []string{"a"}, dependable: []string{"s"}, actor: "a"},
		"one of two is tainted":     {voters: []string{"a", "b"}, dependable: []string{"a"}, actor: "a"},
	} {
		servers := []state.Server{{ID: "s.disk"}}
		for _, voter := range c.voters {
			servers = append(servers, state.Server{ID: voter + ".disk", Voter: true})
		}
		dependable := func(name string) bool { return slices.Contains(c.dependable, name) }
		if who, quorum := actor(servers, servers[1].ID, dependable), hasQuorum(servers, dependable); who != c.actor || quorum != c.quorum {
			t.Errorf("%s: expected %s to act and a quorum to be %t, found %s and %t", name, c.actor, c.quorum, who, quorum)
		}
	}
}
