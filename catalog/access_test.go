package catalog

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

const accessDomain = "acme.example"

func clusterMTLSRecord(cluster string, stored access.StoredMTLS) Record {
	return jsonRecord(string(KindClusterMTLS), cluster+"/"+checkout.String(), traffic.FromCluster[access.StoredMTLS]{Spec: stored})
}

// The required ports of all policies add up. Deleting a cluster's object does not lift its requirement, and an unreadable object
// requires mTLS on all ports.
func TestMTLSRequiredByAnySource(t *testing.T) {
	admin := jsonRecord("mtls", checkout.String(), MTLS{Ports: []uint16{81}})
	required := clusterMTLSRecord("w1", access.StoredMTLS{Required: true, Ports: []uint16{80}})
	// A policy without ports covers all three. The unreadable object is the JSON value 1. A pending object requires nothing yet. In
	// the last case, an export rule allows only w2 to export the service, so the policy of w1 is ignored.
	for name, tt := range map[string]struct {
		records []Record
		want    []uint16
	}{
		"a cluster":              {[]Record{required}, []uint16{80}},
		"a cluster and an admin": {[]Record{required, admin}, []uint16{80, 81}},
		"all ports and one": {
			[]Record{clusterMTLSRecord("w2", access.StoredMTLS{Required: true}), required},
			[]uint16{80, 81, 82},
		},
		"a deleted object": {
			[]Record{clusterMTLSRecord("w1", access.StoredMTLS{Required: true, Ports: []uint16{80}, Removed: true})},
			[]uint16{80},
		},
		"an unreadable object": {[]Record{jsonRecord("clustermtls", "w1/"+checkout.String(), 1)}, []uint16{80, 81, 82}},
		"a pending object":     {[]Record{clusterMTLSRecord("w1", access.StoredMTLS{Pending: "later"})}, nil},
		"a cluster that may not export it": {
			[]Record{required, ruleObject("r", 1, "west", []string{checkout.String()}, []string{"w2"})},
			nil,
		},
	} {
		c := New("west", "west")
		_ = resetWest(c, firstSeq, tt.records...)
		got := slices.DeleteFunc([]uint16{80, 81, 82}, func(n uint16) bool {
			return !c.Conditions().MTLS[checkout.String()].Covers(Port{Protocol: TCP, Number: n})
		})
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got mTLS on %v, want %v", name, got, tt.want)
		}
	}
}

// The admin allows shop/* everywhere. Cluster w1 has its own list, so a caller of its servers must be on both.
func TestAuthorizeLimitsClusterCallersToItsServers(t *testing.T) {
	c := New("west", "west")
	// The records are w1's export with the identity shop/checkout, the admin's policy (of the kind "mtls"), and the policy of w1.
	_ = resetWest(c, firstSeq,
		namedSet("w1", checkout, asExported, "shop/checkout"),
		jsonRecord("mtls", checkout.String(), MTLS{Callers: []string{"shop/*"}}),
		clusterMTLSRecord("w1", access.StoredMTLS{Required: true, Callers: []access.Caller{"shop/web", "other/web"}}))
	s := c.Service(checkout)
	for _, tt := range []struct {
		cluster string
		caller  access.Caller
		want    bool
	}{
		{cluster: "w1", caller: "shop/web", want: true},    // on both lists
		{cluster: "w1", caller: "shop/batch", want: false}, // not on the list of w1
		{cluster: "w2", caller: "shop/batch", want: true},  // w2 has no list
		{cluster: "w1", caller: "other/web", want: false},  // not on the admin's list
	} {
		request := access.Request{TrustDomain: accessDomain, Caller: tt.caller.ID(accessDomain)}
		if d := c.Conditions().Authorize(s, s.Ports[0], tt.cluster, request); d.Allowed != tt.want {
			t.Errorf("%s in %s: got %+v, want allowed = %t", tt.caller, tt.cluster, d, tt.want)
		}
	}
}

// PrepareMTLS takes the spec of a policy and what was stored for it before. mTLS becomes required only when every exporting
// cluster declares an identity. From then on, neither a bad spec nor the loss of the service lifts the requirement.
func TestPrepareMTLSWaitsForIdentitiesAndFailsClosed(t *testing.T) {
	c := New("west", "west")
	// Cluster w1 declares the identity shop/checkout, and w2 declares none.
	_ = resetWest(c, firstSeq, namedSet("w1", checkout, asExported, "shop/checkout"), namedSet("w2", checkout, asExported))
	if got := c.PrepareMTLS(checkout, access.MTLS{}, access.StoredMTLS{}, accessDomain); got.Required || got.Pending == "" {
		t.Errorf("got %+v, want a pending policy because cluster w2 declares no identity", got)
	}
	_ = resetWest(c, 2, namedSet("w1", checkout, asExported, "shop/checkout")) // w2 stops exporting
	stored := c.PrepareMTLS(checkout, access.MTLS{}, access.StoredMTLS{}, accessDomain)
	if !stored.Required || len(stored.ServerIdentities) != 1 || len(stored.ServerPorts) == 0 {
		t.Fatalf("got %+v, want a requirement with its servers", stored)
	}
	for name, spec := range map[string]access.MTLS{
		"an unknown port":   {Ports: []string{"typo"}},
		"an invalid caller": {Callers: []access.Caller{"?"}},
	} {
		got := c.PrepareMTLS(checkout, spec, stored, accessDomain)
		requiredOnAllPorts := got.Required && got.Ports == nil
		reported := got.Pending != "" || got.Invalid != ""
		if !requiredOnAllPorts || !reported {
			t.Errorf("%s: got %+v, want the earlier requirement to stay and the problem to be reported", name, got)
		}
	}
	_ = resetWest(c, 3) // no cluster exports the service any more
	got := c.PrepareMTLS(checkout, access.MTLS{}, stored, accessDomain)
	if !got.Required || !slices.Equal(got.ServerIdentities, stored.ServerIdentities) {
		t.Errorf("a withdrawn service lost its protection: %+v", got)
	}
}
