package state

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
)

// plug holds all connections of one replica, so that a test can disconnect it.
type plug struct {
	mu    sync.Mutex
	out   bool
	conns []net.Conn
}

func (p *plug) disconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.out = true
	for _, c := range p.conns {
		_ = c.Close()
	}
	p.conns = nil
}

func (p *plug) reconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.out = false
}

// carries reports whether a new connection stays open.
func (p *plug) carries(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.out {
		_ = c.Close()
		return false
	}
	p.conns = append(p.conns, c)
	return true
}

// pluggedStream passes Raft's connections through a plug.
type pluggedStream struct {
	raft.StreamLayer
	plug *plug
}

func (s pluggedStream) Accept() (net.Conn, error) {
	for {
		c, err := s.StreamLayer.Accept()
		if err != nil || s.plug.carries(c) {
			return c, err
		}
	}
}

func (s pluggedStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := s.StreamLayer.Dial(address, timeout)
	if err == nil && !s.plug.carries(c) {
		return nil, errors.New("the plug is pulled")
	}
	return c, err
}

// plugged returns a region in which the named replica can be disconnected. Replicas are promoted only if promotable says so.
func plugged(t *testing.T, name string, promotable func(catalog.Replica) bool) (*testRegion, *plug) {
	p := &plug{}
	r := newTestRegion(t, func(o *Options) {
		o.Timing.Heartbeat = 1500 * time.Millisecond // avoids elections on a busy machine
		if o.RaftID == raftIDOf(name) {
			o.Stream = pluggedStream{o.Stream, p}
		}
	})
	r.hooks = func(h *VoterHooks) { h.Ready = promotable }
	return r, p
}

// startWithStandbys starts a founded region of a, which votes, and b and c, which do not yet.
func (r *testRegion) startWithStandbys() {
	r.t.Helper()
	r.start("a", withBootstrap)
	r.do(createUSWest())
	for _, name := range []string{"b", "c"} {
		r.start(name, noBootstrap)
		r.do(&AdmitReplica{replica(name, "west-"+name)})
	}
	await.True(r.t, waitTimeout, "all know each other", func() bool {
		for _, name := range r.running() {
			if len(r.nodes[name].Servers()) != 3 {
				return false
			}
		}
		return true
	})
}

// c is disconnected while b is promoted. The leader must not promote c before c has received that change.
func TestPromotionWaitsForPreviousConfiguration(t *testing.T) {
	suite.Full.Require(t)
	var promotable atomic.Bool
	var checksOfC atomic.Int64 // how often the leader has examined c
	// linkOfC connects and disconnects replica c. The leader calls the function to ask whether it may promote a replica.
	r, linkOfC := plugged(t, "c", func(s catalog.Replica) bool {
		if s.Name == "c" {
			checksOfC.Add(1)
		}
		return promotable.Load()
	})
	r.startWithStandbys() // a is the only voter, and b and c are non-voters
	linkOfC.disconnect()
	promotable.Store(true)
	await.True(r.t, waitTimeout, "b to learn that it is a voter", func() bool {
		return r.voters(r.nodes["a"]) >= 2 && r.voters(r.nodes["b"]) >= 2
	})
	seen := checksOfC.Load()
	await.True(r.t, waitTimeout, "the leader to examine c three more times", func() bool { return checksOfC.Load() >= seen+3 })
	if r.voters(r.nodes["a"]) != 2 {
		t.Fatalf("c was promoted before it knew that b votes: %+v", r.nodes["a"].Servers())
	}

	linkOfC.reconnect()
	await.True(r.t, waitTimeout, "c to learn that it is a voter", func() bool { return r.voters(r.nodes["c"]) == 3 })
	r.stop("a")
	r.writeService(0) // succeeds only if b and c elect a leader
}

// b misses the promotion of c, and then the leader a stops. b must vote for c although it knows c only as a non-voter.
func TestElectionAfterMissedPromotion(t *testing.T) {
	suite.Full.Require(t)
	var promotable atomic.Bool
	// b controls that replica's connection. The leader promotes no replica until promotable is set.
	r, b := plugged(t, "b", func(catalog.Replica) bool { return promotable.Load() })
	baseHooks := r.hooks
	r.hooks = func(h *VoterHooks) {
		baseHooks(h)
		h.Prove = func(_ context.Context, s catalog.Replica) error {
			if s.Name == "c" { // c is promoted second, as soon as this hook returns
				b.disconnect()
			}
			return nil
		}
	}
	r.startWithStandbys()
	promotable.Store(true)
	await.True(r.t, waitTimeout, "c to learn that it is a voter", func() bool { return r.voters(r.nodes["c"]) == 3 })
	if r.voters(r.nodes["b"]) != 2 {
		t.Fatal("setup: b was meant to miss the promotion of c")
	}
	r.stop("a")
	b.reconnect()
	r.writeService(0) // succeeds only if b and c elect a leader
	r.awaitServices(r.nodes["b"], 1)
}

// Replica c returns with an empty disk, and is disconnected just before it is promoted again. The region must still elect a leader
// when replica a restarts.
func TestElectionAfterLostLogAndMissedPromotion(t *testing.T) {
	suite.Full.Require(t)
	var diskLost, disconnected atomic.Bool
	r, c := plugged(t, "c", nil) // c controls that replica's connection
	withNewDisk := replica("c", "west-c")
	withNewDisk.DiskID = "new"
	r.hooks = func(h *VoterHooks) {
		h.Prove = func(_ context.Context, s catalog.Replica) error {
			if s.DiskID == withNewDisk.DiskID && !disconnected.Swap(true) { // it is promoted when this returns
				c.disconnect()
			}
			return nil
		}
	}
	baseTweak := r.tweak
	r.tweak = func(o *Options) {
		baseTweak(o)
		// c.dc is the original Raft ID of c. Restart it at the same address, with the new ID and an empty directory.
		if o.RaftID == "c.dc" && diskLost.Load() {
			r.addr[withNewDisk.RaftID()] = r.addr[o.RaftID]
			delete(r.addr, o.RaftID)
			o.RaftID, o.Dir = withNewDisk.RaftID(), t.TempDir()
		}
	}
	r.startThreeVoters()
	r.stop("c")
	diskLost.Store(true)
	r.start("c", noBootstrap)
	r.do(&AdmitReplica{withNewDisk})
	await.True(r.t, waitTimeout, "c votes again, as far as a knows", func() bool {
		return slices.ContainsFunc(r.nodes["a"].Servers(), func(s Server) bool { return s.ID == withNewDisk.RaftID() && s.Voter })
	})
	r.stop("a")
	r.start("a", noBootstrap)
	c.reconnect()
	r.writeService(0) // succeeds only with a leader
}

// hashicorp/raft rejects a candidate that it knows as a non-voter, even if it has only missed the promotion. Such a candidate,
// and no other, is presented to Raft under a voter's ID.
func TestEffectiveCandidateID(t *testing.T) {
	server := func(id string, suffrage raft.ServerSuffrage) raft.Server {
		return raft.Server{ID: raft.ServerID(id), Suffrage: suffrage}
	}
	latest := raft.Configuration{Servers: []raft.Server{server("standby", raft.Nonvoter), server("a", raft.Voter), server("b", raft.Voter)}}
	for _, c := range []struct {
		name, candidate, want string
		latest                raft.Configuration
	}{
		{name: "a voter keeps its ID", candidate: "b", want: "b", latest: latest},
		{name: "a non-voter gets a voter's ID", candidate: "standby", want: "a", latest: latest},
		{name: "a removed server keeps its ID", candidate: "gone", want: "gone", latest: latest},
		{name: "an empty ID stays empty", candidate: "", want: "", latest: latest},
		{name: "an empty configuration changes no ID", candidate: "b", want: "b", latest: raft.Configuration{}},
	} {
		if got := string(effectiveCandidateID([]byte(c.candidate), c.latest)); got != c.want {
			t.Errorf("%s: expected %q, found %q", c.name, c.want, got)
		}
	}
}

// Raft IDs are NAME.DISKID. Replica a has a new disk, and may have voted with its old one. It may vote only once the
// configuration has the new ID, and no longer the old.
func TestMayVote(t *testing.T) {
	conf := func(ids ...string) (c raft.Configuration) {
		for _, id := range ids {
			c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Suffrage: raft.Voter})
		}
		return c
	}
	for _, c := range []struct {
		name   string
		latest raft.Configuration
		want   bool
	}{
		{name: "a member", latest: conf("a.new", "b.db"), want: true},
		{name: "not a member yet", latest: conf("b.db"), want: false},
		{name: "an empty configuration", latest: conf(), want: false},
		{name: "only the old disk ID is a member", latest: conf("a.old", "b.db"), want: false},
		{name: "both disk IDs are members", latest: conf("a.old", "a.new", "b.db"), want: false},
	} {
		if got := mayVote("a.new", c.latest); got != c.want {
			t.Errorf("%s: expected %v, found %v", c.name, c.want, got)
		}
	}
}

// Raft accepts a change of the configuration only with the index of the current one. The test uses that to check
// configurationIndex: a change with that index must succeed, and one with the index before it must fail.
func TestConfigurationIndex(t *testing.T) {
	r := newTestRegion(t, func(o *Options) { o.TrailingLogs = 1 })
	// prevents automatic changes of the configuration
	r.hooks = func(h *VoterHooks) { h.Alive = func(catalog.Replica) bool { return true } }
	r.startThreeVoters()
	expectExactIndex := func(when string) {
		t.Helper()
		await.True(r.t, waitTimeout, "a change from the index that is known "+when, func() bool {
			_, l := r.awaitLeader()
			self, index := raft.ServerID(l.opts.RaftID), l.machine.configurationIndex()
			if index < 2 { // index-1 must not be 0, for which Raft skips the comparison
				return false
			}
			// The leader is a voter already, so this change has no other effect.
			if l.raft.AddVoter(self, raft.ServerAddress(self), index-1, waitTimeout).Error() == nil {
				t.Fatalf("%s: Raft accepted index %d, so configurationIndex is one too high", when, index-1)
			}
			return l.raft.AddVoter(self, raft.ServerAddress(self), index, waitTimeout).Error() == nil
		})
	}
	expectExactIndex("at first")
	// These writes let the snapshots remove the configuration entry from the logs.
	for i := range 8 {
		r.writeService(i)
	}
	for _, name := range r.running() {
		if err := r.nodes[name].Snapshot(); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range r.running() {
		r.stop(name)
	}
	for _, name := range []string{"a", "b", "c"} {
		r.start(name, noBootstrap) // from a snapshot, without the entry of the configuration
	}
	expectExactIndex("after a restart from snapshots")
}
