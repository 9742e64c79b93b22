package replica

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/enroll"
)

// A token admits one replica. Even with the same key, it cannot be used again for another name or another region.
func TestUsedTokenAllowsOnlyRetry(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		p := newPlace(t, "us-west", "b")
		dir, replica, keys, err := p.prepare()
		if err != nil {
			t.Fatal(err)
		}
		caKey, err := dir.FoundingKey(keys.Seal)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		tok := west.joinToken(t)
		joiner := &enroll.Joiner{Now: time.Now}
		join := func(region, name, cluster string) error {
			replica.Region = region
			replica.Name = name
			replica.Cluster = cluster
			names, ips := identity.NamesAt(replica.PeerAddress)
			res, err := joiner.Join(ctx, tok, enroll.Request{
				Replica:         replica,
				Key:             keys.Source.Signer(),
				IntermediateKey: caKey,
				DNSNames:        names,
				IPs:             ips,
			})
			if err != nil {
				return err
			}
			id, err := west.verifier.VerifyChain(res.Chain, time.Now())
			if want := identity.ReplicaID("test.example", region, name); err != nil || id != want {
				t.Errorf("expected a certificate of %s, found %s, %v", want, id, err)
			}
			return nil
		}
		for _, attempt := range []string{"first attempt", "retry"} {
			if err := join("us-west", "b", "us-west-1"); err != nil {
				t.Fatalf("%s: %v", attempt, err)
			}
		}
		if err := join("us-west", "c", "us-west-1"); !errors.Is(err, enroll.ErrReused) {
			t.Errorf("another name: expected ErrReused, found %v", err)
		}
		if err := join("mars", "b", "mars-1"); !errors.Is(err, enroll.ErrReused) {
			t.Errorf("another region: expected ErrReused, found %v", err)
		}
	})
}
