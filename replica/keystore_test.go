package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/state"
)

// Two writes are based on the same generation of the keyring, so the second one must fail.
func TestGossipKeyRotationsDoNotOverwriteEachOther(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		keyring, generation := west.keystore.KeyringOf()
		keyring.Version++
		if err := west.rotator.PutKeyring(ctx, keyring, generation); err != nil {
			t.Fatal(err)
		}
		if err := west.rotator.PutKeyring(ctx, keyring, generation); !errors.Is(err, state.ErrConflict) {
			t.Fatalf("expected a conflict, found %v", err)
		}
	})
}

// LaggingRegions asks each region whether it has a new gossip key. Eight regions never respond, and each call times out after
// a second, so the calls must run concurrently.
func TestLaggingRegionsAreQueriedConcurrently(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		unresponsive := t.listen(freeAddress(t)) // accepts connections, but never responds
		west := startFirstReplica(t, "us-west", "a", noServices)
		var want []string
		for i := range 8 {
			region := fmt.Sprintf("dead-%d", i)
			want = append(want, region)
			rec := catalog.Record{Replica: &catalog.Replica{Name: "a", Region: region, PeerAddress: unresponsive.Addr().String()}}
			snapshot := catalog.Snapshot{
				Region:  region,
				Version: catalog.Version{Epoch: 1, Seq: 1},
				Records: []catalog.Record{rec},
			}
			if err := west.catalog.Reset(snapshot, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		got := west.rotator.LaggingRegions(t.Context(), keystore.Keyring{Version: 2})
		if !slices.Equal(got, want) {
			t.Fatalf("expected %v, found %v", want, got)
		}
		if took := time.Since(began); took > 2*time.Second { // sequential calls would take eight seconds
			t.Fatalf("expected about a second, it took %s", took)
		}
	})
}
