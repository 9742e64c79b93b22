package identity_test

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/identity"
)

// If a company's CA has also certified the root, workloads send that upstream chain after their intermediate. Verifier.Upstream
// returns it only if it is for the workload's root, and does not expire before the leaf.
func TestUpstreamChainIsOnlyForWorkloadsAndMustOutlastTheLeaf(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	now := time.Now()
	root, err := identity.NewRoot("acme.example", now)
	check(err)
	ca, err := root.TestCA(now) // this CA and its leaves expire in a minute
	check(err)
	list, err := root.SignList(identity.List{
		TrustDomain: "acme.example", Sequence: 1, Roots: [][]byte{root.Certificate.Raw},
		Intermediates: []identity.ListedIntermediate{{Region: "test", Epoch: 1, KeyID: ca.KeyID()}},
	})
	check(err)
	workload, err := ca.SignWorkload(identity.WorkloadRequest{
		Namespace:      "shop",
		ServiceAccount: "web",
		PublicKey:      ca.Signer().Public(),
	}, now)
	check(err)
	replica, err := ca.SignReplica(identity.ReplicaRequest{Name: "a", PublicKey: ca.Signer().Public()}, now)
	check(err)

	v := identity.NewVerifier("acme.example", root.Certificate)
	// The verifier does not check the upstream certificates, so any two will do.
	upstreamChain := [][]byte{root.Certificate.Raw, root.Certificate.Raw}
	for i, c := range []struct {
		identity.Upstream
		wantCertificates int
	}{
		{identity.Upstream{Root: root.KeyID(), Chain: upstreamChain, NotAfter: now.Add(time.Hour)}, 2},
		{identity.Upstream{Root: root.KeyID(), Chain: upstreamChain, NotAfter: now.Add(time.Second)}, 0}, // expires before the leaf
		{identity.Upstream{Root: ca.KeyID(), Chain: upstreamChain, NotAfter: now.Add(time.Hour)}, 0},     // for another root
	} {
		lineage, err := root.SignLineage(identity.Lineage{Version: uint64(i + 1), Upstreams: []identity.Upstream{c.Upstream}})
		check(err)
		_, err = v.Learn(list, lineage)
		check(err)
		if len(v.Upstream(workload)) != c.wantCertificates {
			t.Errorf("case %d: expected %d certificates, found %d", i, c.wantCertificates, len(v.Upstream(workload)))
		}
	}
	// A workload may send upstream certificates, up to MaxUpstream (5), so three times two are too many. A replica may send none.
	// [:2] is the leaf and its intermediate.
	_, err = v.VerifyChain(slices.Concat(workload[:2], upstreamChain), now)
	check(err)
	for name, chain := range map[string][][]byte{
		"a replica's": slices.Concat(replica[:2], upstreamChain),
		"too long a":  slices.Concat(workload[:2], upstreamChain, upstreamChain, upstreamChain),
	} {
		if _, err := v.VerifyChain(chain, now); err == nil {
			t.Errorf("expected %s chain to be refused", name)
		}
	}
}
