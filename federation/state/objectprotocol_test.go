package state

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

// An operator can write a route only once all replicas support raftprotocol.Traffic. After that write, no replica can be downgraded.
func TestStoredRouteRequiresItsProtocolAndADeletionDoesNot(t *testing.T) {
	key := catalog.ObjectKey{Kind: "httproute", Name: "shop/checkout"}
	route := catalog.Object{ObjectKey: key, Spec: []byte("{}"), Version: catalog.ObjectVersion{Generation: 1, Region: "eu"}}
	f := newProtocol1Fixture(t)
	self := replica("a", "west-1")
	self.MaxProtocol = raftprotocol.Traffic - 1
	f.mustApply(&UpdateReplica{self})
	f.mustRefuse(&PutObject{ObjectKey: key, Spec: route.Spec}, ErrProtocol)

	// A region with an old replica still adopts (stores a copy of) a route that another region wrote, because a replica can
	// store and relay a kind that it does not know. Neither that nor the deletion raises the region's protocol.
	f.mustApply(&MergeObjects{Objects: []catalog.Object{route}})
	f.mustApply(&PutObject{ObjectKey: key, Deleted: true})

	self.MaxProtocol = raftprotocol.Traffic
	f.mustApply(&UpdateReplica{self})
	// The only route is deleted, so the result is 0: the region need not raise its protocol.
	if due := f.state.ProtocolDue(catalog.ObjectChanges{All: true}); due != 0 {
		t.Errorf("expected no protocol for a deleted route, found %d", due)
	}
	f.mustApply(&PutObject{ObjectKey: key, Spec: route.Spec})
	self.MaxProtocol = raftprotocol.Traffic - 1
	f.mustRefuse(&UpdateReplica{self}, ErrProtocol)
}

// The pathParsing field of an access policy requires protocol 11, one above raftprotocol.Networks; the same word as a value does not.
// Once such a policy is stored, the replica cannot be downgraded.
func TestPathParsingRequiresProtocol11(t *testing.T) {
	for key, spec := range map[catalog.ObjectKey]string{
		{Kind: catalog.KindAccessPolicy, Name: "shop/deny"}:               `{"pathParsing":{"semicolons":"Literal"}}`,
		{Kind: catalog.KindClusterAccessPolicy, Name: "west-1/shop/deny"}: `{"spec":{"pathParsing":{"semicolons":"Literal"}}}`,
	} {
		f := newProtocol1Fixture(t)
		self := replica("a", "west-1")
		self.MaxProtocol = raftprotocol.Networks
		f.mustApply(&UpdateReplica{self})
		f.mustApply(&PutObject{ObjectKey: key, Spec: []byte(`{"deny":[{"name":"pathParsing"}]}`)})
		f.mustRefuse(&PutObject{ObjectKey: key, Spec: []byte(spec)}, ErrProtocol)

		self.MaxProtocol = 11
		f.mustApply(&UpdateReplica{self})
		f.mustApply(&PutObject{ObjectKey: key, Spec: []byte(spec)})
		self.MaxProtocol = raftprotocol.Networks
		f.mustRefuse(&UpdateReplica{self}, ErrProtocol)
	}
}

// The region copies (adopts) another region's access policy, before or after its own replica is upgraded. Either way, the first
// merge after the upgrade must raise the region's protocol.
func TestAdoptedAccessPolicyPutsItsProtocolInForce(t *testing.T) {
	policy := []catalog.Object{{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindAccessPolicy, Name: "shop/deny"},
		Spec:      []byte("{}"),
		Version:   catalog.ObjectVersion{Generation: 1, Region: "eu"},
	}}
	for _, adoptedBeforeUpgrade := range []bool{false, true} {
		f := newProtocol1Fixture(t)
		self := replica("a", "west-1")
		if adoptedBeforeUpgrade {
			f.mustApply(&MergeObjects{Objects: policy})
		}
		self.MaxProtocol = raftprotocol.Traffic
		f.mustApply(&UpdateReplica{self})
		f.mustApply(&MergeObjects{Objects: policy})
		f.mustApply(&MergeObjects{Protocol: f.state.ProtocolDue(catalog.ObjectChanges{All: true})})
		if found := f.state.About().Protocol; found != raftprotocol.Traffic || f.state.ProtocolDue(catalog.ObjectChanges{All: true}) != 0 {
			t.Errorf("adopted before the upgrade: %t; expected protocol %d and nothing more due, found %d",
				adoptedBeforeUpgrade, raftprotocol.Traffic, found)
		}
	}
}
