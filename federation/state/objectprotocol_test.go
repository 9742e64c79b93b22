package state

import (
	"testing"

	"github.com/federator/federator/federation/catalog"
)

func TestAStoredRouteRequiresItsProtocolAndADeletionDoesNot(t *testing.T) {
	key := catalog.ObjectKey{Kind: "httproute", Name: "shop/checkout"}
	route := catalog.Object{ObjectKey: key, Spec: []byte("{}"), Version: catalog.ObjectVersion{Generation: 1, Region: "eu"}}
	r, self := newFoundedFixture(t), replica("a", "west-1")
	self.MaxProtocol = TrafficProtocol - 1
	r.accept(&UpdateReplica{self})
	r.refuse(&PutObject{ObjectKey: key, Spec: route.Spec}, ErrProtocol)

	// A region with an old replica still adopts a route, and can delete it.
	r.accept(&MergeObjects{Objects: []catalog.Object{route}, Protocol: r.s.ProtocolDue([]catalog.Object{route})})
	r.accept(&PutObject{ObjectKey: key, Deleted: true})

	self.MaxProtocol = TrafficProtocol
	r.accept(&UpdateReplica{self})
	if due := r.s.ProtocolDue(nil); due != 0 {
		t.Errorf("expected no protocol for a deleted route, found %d", due)
	}
	r.accept(&PutObject{ObjectKey: key, Spec: route.Spec})
	self.MaxProtocol = TrafficProtocol - 1
	r.refuse(&UpdateReplica{self}, ErrProtocol)
}

func TestPathParsingRequiresProtocol11(t *testing.T) {
	for key, spec := range map[catalog.ObjectKey]string{
		{Kind: catalog.KindAccessPolicy, Name: "shop/deny"}:               `{"pathParsing":{"semicolons":"Literal"}}`,
		{Kind: catalog.KindClusterAccessPolicy, Name: "west-1/shop/deny"}: `{"spec":{"pathParsing":{"semicolons":"Literal"}}}`,
	} {
		r, self := newFoundedFixture(t), replica("a", "west-1")
		self.MaxProtocol = NetworkProtocol
		r.accept(&UpdateReplica{self})
		r.accept(&PutObject{ObjectKey: key, Spec: []byte(`{"deny":[{"name":"pathParsing"}]}`)})
		r.refuse(&PutObject{ObjectKey: key, Spec: []byte(spec)}, ErrProtocol)

		self.MaxProtocol = 11
		r.accept(&UpdateReplica{self})
		if due := r.s.ProtocolDue([]catalog.Object{{ObjectKey: key, Spec: []byte(spec)}}); due != 11 {
			t.Errorf("%s: expected protocol 11 to be due at its adoption, found %d", key, due)
		}
		r.accept(&PutObject{ObjectKey: key, Spec: []byte(spec)})
		self.MaxProtocol = NetworkProtocol
		r.refuse(&UpdateReplica{self}, ErrProtocol)
	}
}

func TestAnAdoptedAccessPolicyPutsItsProtocolInForce(t *testing.T) {
	policy := []catalog.Object{{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindAccessPolicy, Name: "shop/deny"}, Spec: []byte("{}"), Version: catalog.ObjectVersion{Generation: 1, Region: "eu"},
	}}
	for _, adoptedBeforeUpgrade := range []bool{false, true} {
		r, self, adopting := newFoundedFixture(t), replica("a", "west-1"), policy
		if adoptedBeforeUpgrade {
			r.accept(&MergeObjects{Objects: policy})
			adopting = nil
		}
		self.MaxProtocol = TrafficProtocol
		r.accept(&UpdateReplica{self})
		r.accept(&MergeObjects{Objects: adopting, Protocol: r.s.ProtocolDue(adopting)})
		if found := r.s.About().Protocol; found != TrafficProtocol || r.s.ProtocolDue(nil) != 0 {
			t.Errorf("adopted before the upgrade: %t; expected protocol %d and nothing more due, found %d", adoptedBeforeUpgrade, TrafficProtocol, found)
		}
	}
}
