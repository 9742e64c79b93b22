package replica

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

func newPlaceIn(t *testbed, network, region, name string) Place {
	p := newPlace(t, region, name)
	p.Network = network
	return p
}

// tryJoin repeats a join while the region cannot decide.
func tryJoin(t *testbed, tok token.Token, p Place) (JoinResult, error) {
	ctx := timeoutContext(t, waitTimeout)
	for {
		result, err := Join(ctx, JoinOptions{Place: p, Token: tok})
		if ctx.Err() != nil || !errors.Is(err, enroll.ErrUnavailable) {
			return result, err
		}
	}
}

// firstSlot returns the slot of the first endpoint of shop/checkout in a region, as an agent sees it.
func firstSlot(a *agent, region string) uint8 {
	set := a.catalog.Set(region, catalog.SetKey{Cluster: region + "-1", Service: catalog.ServiceName{Namespace: "shop", Name: "checkout"}})
	if set == nil {
		return 0
	}
	return set.Endpoints[0].Slot
}

// The region east joins in a second network, gcp. Its later replicas and a restore must inherit that network, and cannot
// choose another. A slot is the number by which gateways address an endpoint. Endpoints get one, from 1, only once a second
// network exists.
func TestSecondNetworkIsJoinedInheritedAndRestored(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "west", "a", writeServices(t, "127.0.0.11"))
		await.True(t, waitTimeout, "west publishes its service", func() bool { return len(backendRegions(west, "shop/checkout")) == 1 })
		if slot, about := firstSlot(west, "west"), west.region.About(); slot != 0 || about.Protocol >= raftprotocol.Networks {
			t.Fatalf("got the slot %d and protocol %d, want no slot and a protocol below NetworkProtocol while there is one network",
				slot, about.Protocol)
		}

		// East joins in gcp.
		p := newPlaceIn(t, "gcp", "east", "a")
		joined := must.Get(tryJoin(t, west.joinToken(t), p))
		if warnings := strings.Join(joined.Warnings, "\n"); !strings.Contains(warnings, "federator install --context CONTEXT --network default") {
			t.Errorf("expected to be told how to add a gateway to the first network, found %q", warnings)
		}
		east := start(t, p, writeServices(t, "127.0.0.11"))
		await.True(t, waitTimeout, "each region has the other's slots", func() bool {
			return firstSlot(east, "west") == 1 && firstSlot(west, "east") == 1
		})
		if protocol := west.region.About().Protocol; protocol < raftprotocol.Networks {
			t.Errorf("the first region has protocol %d in force, expected at least %d", protocol, raftprotocol.Networks)
		}

		await.True(t, waitTimeout, "east has its keys", func() bool { _, err := east.keystore.Export(); return err == nil })
		key := must.Get(identity.NewSealKey())
		backup := must.Get(os.ReadFile(east.backup(t, key.Recipient())))
		// Replicas b and c join east, with a token of each region.
		for name, issuer := range map[string]*agent{"b": east, "c": west} {
			tok := issuer.joinToken(t)
			if _, err := tryJoin(t, tok, newPlaceIn(t, "default", "east", name)); !errors.Is(err, enroll.ErrInvalid) ||
				!strings.Contains(err.Error(), "region east is in network gcp") {
				t.Errorf("replica %s: expected another network to be refused, found %v", name, err)
			}
			if r := must.Get(tryJoin(t, tok, newPlace(t, "east", name))).Replica; r.Network != "gcp" {
				t.Errorf("replica %s is in network %q, expected that of its region", name, r.Network)
			}
		}

		// East is restored from its backup.
		_ = east.stop()
		intoOtherNetwork := RestoreOptions{
			Place:   newPlaceIn(t, "aws", "east", "z"),
			Archive: bytes.NewReader(backup),
			Key:     key.Secret(),
		}
		if _, err := Restore(intoOtherNetwork); err == nil || !strings.Contains(err.Error(), "in network gcp") {
			t.Errorf("expected a restore into another network to be refused, found %v", err)
		}
		p = newPlace(t, "east", "z")
		must.Get(Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: key.Secret()}))
		start(t, p, writeServices(t, "127.0.0.11"))
		await.True(t, waitTimeout, "west has the restored region", func() bool { return west.catalog.Version("east").Epoch == 2 })
		if network := west.catalog.Conditions().Topology.NetworkOf("east"); network != "gcp" || firstSlot(west, "east") != 1 {
			t.Errorf("the restored region is in network %s with slot %d, expected gcp and 1", network, firstSlot(west, "east"))
		}
	})
}

// The only network is aws. A region that joins without --network would create a second one by accident, so it must be refused.
func TestNewRegionMustNameItsNetworkIfThereIsNoDefault(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		p := newPlaceIn(t, "aws", "west", "a")
		must.Get(Init(InitOptions{Place: p, TrustDomain: "test.example"}))
		west := start(t, p, noServices)
		await.True(t, waitTimeout, "the region is founded", func() bool { return west.keystore.Keyring().Version > 0 })
		tok := west.joinToken(t)
		if _, err := tryJoin(t, tok, newPlace(t, "east", "a")); !errors.Is(err, enroll.ErrInvalid) ||
			!strings.Contains(err.Error(), "--network with an existing network (aws)") {
			t.Errorf("expected the flag and the networks to be named, found %v", err)
		}
		p = newPlaceIn(t, "aws", "east", "a")
		if joined := must.Get(tryJoin(t, tok, p)); joined.Replica.Network != "aws" || len(joined.Warnings) > 0 {
			t.Errorf("expected network aws and no warning, found %+v", joined)
		}
		p.Network = "gcp"
		if _, err := tryJoin(t, tok, p); err == nil {
			t.Error("a repeated join ignored another network")
		}
	})
}
