package replica

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// machineWith returns a machine with the given addresses.
func machineWith(addresses ...string) interfaces.Machine {
	m := interfaces.Machine{Default4: "eth0"}
	for _, a := range addresses {
		m.Addresses = append(m.Addresses, interfaces.Address{Prefix: netip.MustParsePrefix(a), Link: "eth0"})
	}
	return m
}

// movingReplica is a replica whose machine may get other addresses.
type movingReplica struct {
	t      *testbed
	place  Place
	config Config
	stop   func()
	// waiting is what the running replica has last reported to wait for, or nil.
	waiting atomic.Pointer[[]string]
}

// start runs the replica on a machine. In virtual time, it can use only the last of the machine's addresses.
func (w *movingReplica) start(m interfaces.Machine) {
	w.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	config := w.config
	config.Listen.HTTP = cmp.Or(config.Listen.HTTP, "off")
	config.Listen.Socket = w.t.socketPath()
	if w.t.network != nil {
		ctx = sockets.With(ctx, w.t.network.Host(m.Addresses[len(m.Addresses)-1].Addr()))
	}
	w.waiting.Store(nil)
	process := Process{Waiting: func(waiting []string) { w.waiting.Store(&waiting) }}
	log := slog.New(slog.NewTextHandler(&w.t.logs, nil))
	done := make(chan error, 1)
	go func() {
		done <- keepRunning(ctx, config.WithDefaults(), log, nil, process, func() (interfaces.Machine, error) { return m, nil })
	}()
	w.stop = func() {
		cancel()
		if err := <-done; err != nil {
			w.t.Errorf("the replica ended with %v", err)
		}
		w.stop = func() {}
	}
	w.t.Cleanup(func() { w.stop() })
}

// readiness returns what the replica has reported to its process.
func (w *movingReplica) readiness() (ready bool, waitingFor string) {
	waiting := w.waiting.Load()
	if waiting == nil {
		return false, ""
	}
	return len(*waiting) == 0, strings.Join(*waiting, "; ")
}

// recordOf returns a replica's record in the agent's region, or nil.
func recordOf(a *agent, name string) (record *catalog.Replica) {
	a.region.Read(func(s *state.State) { record = s.Replica(name) })
	return record
}

// The machine of replica c moves from 127.0.0.3 to 127.0.0.33. While c cannot be reached at the new address, all replicas must
// report the problem. Once it can, the region must record that address.
func TestMovedReplicaIsFoundAtNewAddress(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		b := a.admit(t, "us-west", "b", noServices)
		p := newPlace(t, "us-west", "c")
		withHost := func(host, address string) string { return strings.Replace(address, "127.0.0.1", host, 1) }
		peer, gossip := p.PeerAddress, p.GossipAddress
		p.PeerAddress = withHost("127.0.0.3", peer)
		p.GossipAddress = withHost("127.0.0.3", gossip)
		a.join(t, p)
		c := &movingReplica{t: t, place: p, config: Config{DataDir: p.DataDir}}
		ready := func() bool { ready, _ := c.readiness(); return ready }

		c.start(machineWith("127.0.0.3/32"))
		await.True(t, longTimeout, "three voters", func() bool { return hasThreeVoters(t, a) })
		await.True(t, waitTimeout, "c is ready", ready)
		await.True(t, waitTimeout, "c has stored its machine's address", func() bool {
			_, err := os.Stat(datadir.Dir(p.DataDir).HomesFile())
			return err == nil
		})
		c.stop()

		// The replica restarts and advertises .33, but listens only on .34, so it is not reachable yet.
		c.config.Listen.Peer = withHost("127.0.0.34", peer)
		c.config.Listen.Gossip = withHost("127.0.0.34", gossip)
		c.start(machineWith("127.0.0.33/32", "127.0.0.34/32"))
		await.True(t, waitTimeout, "c to report that its recorded address is outdated", func() bool {
			ready, waits := c.readiness()
			return !ready && strings.Contains(waits, "to reach it at 127.0.0.33:") && strings.Contains(waits, "looks for it at 127.0.0.3,")
		})
		for _, sibling := range []*agent{a, b} {
			await.True(t, waitTimeout, "the check of "+sibling.info.Replica.Name+" finds it", func() bool {
				found, err := sibling.operatorServer().Check(t.Context(), &pb.CheckRequest{})
				return err == nil && slices.ContainsFunc(found.GetProblems(), func(p *pb.Problem) bool {
					return p.GetCode() == "address-unreached" && p.GetSubject() == "replica c"
				})
			})
		}
		c.stop()

		// Now the replica listens at the address that it advertises.
		c.config.Listen.Peer = withHost("127.0.0.33", peer)
		c.config.Listen.Gossip = withHost("127.0.0.33", gossip)
		c.start(machineWith("127.0.0.33/32"))
		await.True(t, longTimeout, "the region knows where c is now", func() bool {
			record := recordOf(b, "c")
			return record != nil && record.PeerAddress == withHost("127.0.0.33", peer) && record.GossipAddress == withHost("127.0.0.33", gossip)
		})
		await.True(t, longTimeout, "c is ready again", ready)
	})
}

// A pod can get another address between its join and its first start. The directory that it received at the join is its only
// source for what the region has on record, and may be wrong: it comes from a catalog that lags behind the Raft log.
func TestReplicaThatMovesBeforeItsFirstStartIsFound(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		replicas := map[string]*agent{}
		for name, listsNewAddress := range map[string]bool{"unlisted": false, "outdated": true} {
			p := newPlace(t, "us-west", name)
			a.join(t, p)
			file := datadir.Dir(p.DataDir).ReplicaFile()
			var info datadir.ReplicaInfo
			must.OK(t, json.Unmarshal(must.Get(os.ReadFile(file)), &info))
			p.PeerAddress = freeAddress(t)
			info.Replica.PeerAddress = p.PeerAddress
			info.Seeds = []catalog.Replica{a.info.Replica}
			if listsNewAddress {
				seed := *recordOf(a, name)
				seed.PeerAddress = p.PeerAddress
				info.Seeds = append(info.Seeds, seed)
			}
			must.OK(t, datadir.WriteJSON(file, info))
			replicas[name] = start(t, p, noServices)
		}
		for name, moved := range replicas {
			await.True(t, waitTimeout, name+" to receive its record", func() bool {
				record := recordOf(moved, name)
				return record != nil && record.PeerAddress == moved.info.Replica.PeerAddress
			})
		}
	})
}

// A cloned machine has the same replica at another address. If it were treated as a move, two machines would vote as one replica.
func TestClonedReplicaDoesNotReplaceOriginal(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		p := newPlace(t, "us-west", "b")
		withHost := func(host, address string) string { return strings.Replace(address, "127.0.0.1", host, 1) }
		peer, gossip := p.PeerAddress, p.GossipAddress
		p.PeerAddress = withHost("127.0.0.5", peer)
		p.GossipAddress = withHost("127.0.0.5", gossip)
		a.join(t, p)
		startAt := func(dir, host string) *movingReplica {
			w := &movingReplica{t: t, place: p, config: Config{DataDir: dir}}
			w.config.Listen.Peer = withHost(host, peer)
			w.config.Listen.Gossip = withHost(host, gossip)
			w.start(machineWith(host + "/32"))
			return w
		}
		b := startAt(p.DataDir, "127.0.0.5")
		await.True(t, waitTimeout, "b is ready", func() bool { ready, _ := b.readiness(); return ready })
		await.True(t, waitTimeout, "b has stored its machine's address", func() bool {
			_, err := os.Stat(datadir.Dir(p.DataDir).HomesFile())
			return err == nil
		})

		// Copy the data directory of b. Then run both the original and, at another address, the copy.
		b.stop()
		copied := filepath.Join(t.TempDir(), "copy")
		if err := os.CopyFS(copied, os.DirFS(p.DataDir)); err != nil {
			t.Fatal(err)
		}
		b = startAt(p.DataDir, "127.0.0.5")
		await.True(t, waitTimeout, "b is back", func() bool { ready, _ := b.readiness(); return ready })
		clone := startAt(copied, "127.0.0.35")
		await.True(t, waitTimeout, "the clone to report the duplicate", func() bool {
			ready, waits := clone.readiness()
			return !ready && strings.Contains(waits, "another machine runs the same replica at 127.0.0.5")
		})
		if record := recordOf(a, "b"); record == nil || record.PeerAddress != p.PeerAddress {
			t.Errorf("expected that b is on record at %s, found %+v", p.PeerAddress, record)
		}
	})
}

// A replica advertises a host name, and its machine gets a new address. Other replicas follow the name, so the replica must
// restart within the process to bind its ports again.
func TestNamedReplicaRebindsAfterMove(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		p := newPlace(t, "us-west", "a")
		named := func(address string) string { return strings.Replace(address, "127.0.0.1", "localhost", 1) }
		p.PeerAddress, p.GossipAddress = named(p.PeerAddress), named(p.GossipAddress)
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		logFile, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer logFile.Close()
		starts := func() int {
			output, _ := os.ReadFile(logFile.Name())
			return strings.Count(string(output), "replica starts")
		}
		var polls atomic.Int64
		var moved atomic.Bool
		look := func() (interfaces.Machine, error) {
			polls.Add(1)
			if moved.Load() {
				return machineWith("127.0.0.33/32"), nil
			}
			return machineWith("127.0.0.1/8"), nil
		}
		config := Config{DataDir: p.DataDir}
		config.Listen.HTTP = "off"
		config.Listen.Socket = filepath.Join(t.TempDir(), "s")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() {
			var noPod *Pod
			done <- keepRunning(ctx, config.WithDefaults(), slog.New(slog.NewTextHandler(logFile, nil)), noPod, Process{}, look)
		}()
		defer func() {
			cancel()
			if err := <-done; err != nil {
				t.Errorf("the replica ended with %v", err)
			}
		}()
		await.True(t, waitTimeout, "it runs", func() bool { return starts() == 1 })
		// The replica polls the machine's addresses. Let a few polls pass, so that it has seen the old address.
		before := polls.Load()
		await.True(t, waitTimeout, "the replica to record its address", func() bool { return polls.Load() >= before+6 })
		moved.Store(true)
		await.True(t, waitTimeout, "it starts again", func() bool { return starts() == 2 })
	})
}

// The process that runs a replica can send it new values to advertise, through Process.Moved. The region must record them.
func TestProcessMovedAppliesDNSAddressAndZone(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		p := newPlace(t, "us-west", "b")
		a.join(t, p)
		config := Config{DataDir: p.DataDir, Listen: Listen{HTTP: "off", Socket: filepath.Join(t.TempDir(), "s")}}
		want := Advertise{DNS: freeAddress(t), Zone: "elsewhere"}
		moved := make(chan Advertise, 1)
		moved <- want
		done := make(chan error, 1)
		var noPod *Pod
		go func() {
			done <- Run(t.Context(), config, slog.New(slog.DiscardHandler), noPod, Process{Moved: moved})
		}()
		t.Cleanup(func() {
			if err := <-done; err != nil {
				t.Errorf("the replica ended with %v", err)
			}
		})
		await.True(t, waitTimeout, "the region has recorded the DNS address and the zone", func() bool {
			b := recordOf(a, "b")
			return b != nil && b.DNSAddress == want.DNS && b.Zone == want.Zone
		})
	})
}
