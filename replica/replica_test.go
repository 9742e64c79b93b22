package replica

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// newPlace returns the data directory and free loopback addresses of a new replica in the cluster REGION-1.
func newPlace(t testing.TB, region, name string) Place {
	t.Helper()
	return Place{
		DataDir: t.TempDir(), Region: region, Cluster: region + "-1", Zone: "a", Name: name,
		PeerAddress: freeAddress(t), GossipAddress: freeAddress(t), Build: "test",
	}
}

// joinToken makes a join token of the agent's region.
func (a *agent) joinToken(t *testbed) token.Token {
	t.Helper()
	tok := token.Token{
		TrustDomain: a.info.TrustDomain, Region: a.info.Replica.Region,
		Addresses: []string{a.info.Replica.PeerAddress}, Expires: time.Now().Add(time.Hour),
	}
	for _, root := range a.verifier.Roots() {
		tok.Pins = append(tok.Pins, identity.CertKeyID(root))
	}
	tok, err := token.New(rand.Reader, tok)
	if err != nil {
		t.Fatal(err)
	}
	hash := tok.Secret.Hash()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	_, err = a.region.Propose(ctx, a.region.Meta(), &state.CreateToken{
		ID: tok.ID, Hash: hash[:], Purpose: token.JoinPurpose{}.String(), Expires: tok.Expires,
	})
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// admit joins a new replica with a token of the agent and starts it.
func (a *agent) admit(t *testbed, region, name, services string) *agent {
	t.Helper()
	p := newPlace(t, region, name)
	a.join(t, p)
	return start(t, p, services)
}

// join fills the data directory of a new replica with a token of the agent. Join
// gives up after a few seconds in which the region cannot decide, for example while
// it elects; calling it again is safe.
func (a *agent) join(t *testbed, p Place) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	tok := a.joinToken(t)
	for {
		_, err := Join(ctx, JoinOptions{Place: p, Token: tok, Progress: func(s string) { t.Log(p.Region, p.Name, s) }})
		switch {
		case err == nil:
			return
		case ctx.Err() != nil || !errors.Is(err, enroll.ErrUnavailable):
			t.Fatalf("join of %s/%s: %v", p.Region, p.Name, err)
		}
		t.Logf("join of %s/%s, once more: %v", p.Region, p.Name, err)
	}
}

// startFirstReplica creates the trust domain test.example and runs its first replica. services is the path of a services file.
func startFirstReplica(t *testbed, region, name, services string) *agent {
	t.Helper()
	p := newPlace(t, region, name)
	if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
		t.Fatal(err)
	}
	a := start(t, p, services)
	await.True(t, waitTimeout, "the first replica leads and has founded its region", func() bool {
		return a.catalog.Version(region) != (catalog.Version{}) && a.keystore.Keyring().Version > 0
	})
	return a
}

// noServices, in place of the path of a services file, starts a replica that publishes no services.
const noServices = ""

// Values for the force argument of a region's removal. With force, the local region agrees to remove a region that is reachable.
const withForce, withoutForce = true, false

// writeServices writes a services file in which shop/checkout has one endpoint, and returns its path.
func writeServices(t *testbed, address string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "services.yaml")
	doc := fmt.Sprintf("services:\n  - name: shop/checkout\n    ports: [{name: http, port: 80, protocol: TCP}]\n    endpoints: [{address: %s, zone: a}]\n", address)
	if err := os.WriteFile(path, []byte(doc), 0o600); err != nil {
		t.Fatal(err)
	}
	// A replica waits for the writer of a new file to finish. The file system's clock also differs from a virtual one.
	must.OK(t, os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)))
	return path
}

// Both regions export shop/checkout. After eu-central has joined, all four replicas must have the backends of both regions.
func TestJoinReplicatesServicesBetweenRegions(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		checkout := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
		west := startFirstReplica(t, "us-west", "a", writeServices(t, "127.0.0.11"))
		westB := west.admit(t, "us-west", "b", writeServices(t, "127.0.0.11"))
		westC := west.admit(t, "us-west", "c", writeServices(t, "127.0.0.11"))
		await.True(t, longTimeout, "three voters", func() bool { return hasThreeVoters(t, west) })
		eu := westB.admit(t, "eu-central", "a", writeServices(t, "127.0.0.21"))
		for _, a := range []*agent{west, westB, westC, eu} {
			await.True(t, waitTimeout, a.info.Replica.Region+"/"+a.info.Replica.Name+" knows both regions' endpoints", func() bool {
				s := a.catalog.Service(checkout)
				return s != nil && len(s.Backends) == 2
			})
		}
		await.True(t, waitTimeout, "eu-central has heartbeats from us-west", func() bool {
			silent, _ := eu.gossip.Reach()
			isSilent, known := silent["us-west"]
			return known && !isSilent
		})
	})
}

// backup writes a backup file of the agent's region.
func (a *agent) backup(t *testbed, recipients ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	head, err := a.backupHead(recipients)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(head); err != nil {
		t.Fatal(err)
	}
	if err := a.writeBackupState(t.Context(), f, head); err != nil {
		t.Fatal(err)
	}
	return path
}

// backendRegions returns the region of each backend that the agent's catalog has for a service.
func backendRegions(a *agent, name string) (regions []string) {
	n, _ := catalog.ParseServiceName(name)
	if s := a.catalog.Service(n); s != nil {
		for _, b := range s.Backends {
			regions = append(regions, b.Region)
		}
	}
	return regions
}

// eu-central is restored from a backup into an empty data directory. The region moves from epoch 1 to epoch 2, so that us-west
// replaces its copy with the restored state.
func TestRegionIsRestoredOnANewMachineUnderAHigherEpoch(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", writeServices(t, "127.0.0.11"))
		eu := west.admit(t, "eu-central", "a", writeServices(t, "127.0.0.21"))
		await.True(t, waitTimeout, "us-west knows eu-central's endpoints", func() bool {
			return len(backendRegions(west, "shop/checkout")) == 2
		})
		key, err := identity.NewSealKey()
		if err != nil {
			t.Fatal(err)
		}
		path := eu.backup(t, key.Recipient())
		restore := func(p Place) (running []string) {
			f, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			report := func(r catalog.Replica) { running = append(running, r.Region+"/"+r.Name) }
			if _, err := Restore(RestoreOptions{Place: p, Archive: f, Key: key.Secret(), Runs: report, network: t.sockets}); err != nil {
				t.Fatal(err)
			}
			return running
		}
		// A restore while the original replica is running must report that replica.
		if got := restore(newPlace(t, "eu-central", "early")); !slices.Equal(got, []string{"eu-central/a"}) {
			t.Errorf("Restore reported %q as running, want eu-central/a", got)
		}
		_ = eu.stop()
		p := newPlace(t, "eu-central", "z")
		if got := restore(p); len(got) != 0 {
			t.Errorf("Restore reported %q as running, want none", got)
		}
		restored := start(t, p, writeServices(t, "127.0.0.22"))
		await.True(t, waitTimeout, "us-west takes the restored region's new epoch", func() bool {
			return west.catalog.Version("eu-central").Epoch == 2 && len(backendRegions(west, "shop/checkout")) == 2
		})
		checkout := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
		await.True(t, waitTimeout, "the endpoints of the new machine's services file", func() bool {
			s := west.catalog.Service(checkout)
			// Backends are ordered by region, so that of eu-central comes first.
			return s != nil && len(s.Backends) == 2 && s.Backends[0].Set.Endpoints[0].Address.String() == "127.0.0.22"
		})
		if got := restored.members.Of("eu-central"); len(got) != 1 || got[0].Name != "z" {
			t.Fatalf("the restored region has one replica, z; found %v", got)
		}
		restored.admit(t, "eu-central", "y", noServices) // the restored region must be able to admit replicas
	})
}

// After "region recover", eu-central must move from epoch 1 to epoch 2, and us-west must still have its services.
func TestRecoverRegionContinuesWithOneReplica(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", writeServices(t, "127.0.0.11"))
		p := newPlace(t, "eu-central", "a")
		west.join(t, p)
		eu := start(t, p, writeServices(t, "127.0.0.21"))
		await.True(t, waitTimeout, "us-west knows eu-central's endpoints", func() bool {
			return len(backendRegions(west, "shop/checkout")) == 2
		})
		_ = eu.stop()
		if _, err := RecoverRegion(p.DataDir); err != nil {
			t.Fatal(err)
		}
		start(t, p, writeServices(t, "127.0.0.21"))
		await.True(t, waitTimeout, "us-west takes the recovered region's new epoch", func() bool {
			return west.catalog.Version("eu-central").Epoch == 2 && len(backendRegions(west, "shop/checkout")) == 2
		})
	})
}

// Removing a reachable region requires force. Afterwards, each of the two regions must drop the other's endpoints.
func TestRemovedRegionIsForgottenAndLearnsIt(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", writeServices(t, "127.0.0.11"))
		eu := west.admit(t, "eu-central", "a", writeServices(t, "127.0.0.21"))
		await.True(t, waitTimeout, "both regions to know each other", func() bool {
			return len(backendRegions(west, "shop/checkout")) == 2 && len(backendRegions(eu, "shop/checkout")) == 2
		})
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		await.True(t, waitTimeout, "gossip hears eu-central", func() bool {
			silent, _ := west.gossip.Reach()
			isSilent, known := silent["eu-central"]
			return known && !isSilent
		})
		if _, err := west.authority.Remove(ctx, "eu-central", "tester", "test", withoutForce); err == nil {
			t.Fatal("a region whose replicas answer must not be removed without force")
		}
		if _, err := west.authority.Remove(ctx, "eu-central", "tester", "test", withForce); err != nil {
			t.Fatal(err)
		}
		await.True(t, waitTimeout, "us-west forgets eu-central", func() bool { return len(backendRegions(west, "shop/checkout")) == 1 })
		await.True(t, waitTimeout, "eu-central learns that it was removed and serves its own clients only", func() bool {
			got := backendRegions(eu, "shop/checkout")
			return eu.certs.IsRevoked() && len(got) == 1 && got[0] == "eu-central"
		})
	})
}

// A rotation that starts in us-west must replace the gossip key in both regions, which must stay reachable.
func TestGossipKeyIsRotatedEverywhere(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		eu := west.admit(t, "eu-central", "a", noServices)
		await.True(t, waitTimeout, "they know each other", func() bool { return west.members.AllImported() && eu.members.AllImported() })
		old := west.keystore.Ring.List()
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		if err := west.rotator.RotateKeyring(ctx, nil); err != nil {
			t.Fatal(err)
		}
		for _, a := range []*agent{west, eu} {
			await.True(t, waitTimeout, a.info.Replica.Region+" holds only the new key", func() bool {
				now := a.keystore.Ring.List()
				return len(now) == 1 && now[0] != old[0]
			})
		}
		await.True(t, waitTimeout, "the regions have not lost sight of each other", func() bool {
			silent, _ := eu.gossip.Reach()
			return !silent["us-west"]
		})
	})
}

// The audit trail names the local user who recovered the region, as uid:UID@REPLICA.
func TestRecoverRegionIsAudited(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		p := newPlace(t, "us-west", "a")
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		a := start(t, p, noServices)
		await.True(t, waitTimeout, "the region is founded", func() bool { return a.keystore.Keyring().Version > 0 })
		_ = a.stop()
		if _, err := RecoverRegion(p.DataDir); err != nil {
			t.Fatal(err)
		}
		a = start(t, p, noServices)
		await.True(t, waitTimeout, "the trail says who recovered it", func() bool {
			found := false
			a.region.Read(func(s *state.State) {
				for _, e := range s.Audit(0) { // 0 means no limit
					found = found || e.Action == "recover" && e.Actor == fmt.Sprintf("uid:%d@a", os.Getuid())
				}
			})
			return found
		})
	})
}
