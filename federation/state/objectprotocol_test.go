package state

import (
	"testing"

	"github.com/federator/federator/federation/catalog"
)

func TestStoredRouteRequiresItsProtocolAndADeletionDoesNot(t *testing.T) {
	key := catalog.ObjectKey{Kind: "httproute", Name: "shop/checkout"}
	route := catalog.Object{ObjectKey: key, Spec: []byte("{}"), Version: catalog.ObjectVersion{Generation: 1, Region: "eu"}}
	f, self := newFoundedFixture(t), replica("a", "west-1")
	self.MaxProtocol = TrafficProtocol - 1
	f.accept(&UpdateReplica{self})
	f.refuse(&PutObject{ObjectKey: key, Spec: route.Spec}, ErrProtocol)

	// A region with an old replica still adopts a route, and can delete it.
	f.accept(&MergeObjects{Objects: []catalog.Object{route}, Protocol: f.s.ProtocolDue([]catalog.Object{route})})
	f.accept(&PutObject{ObjectKey: key, Deleted: true})

	self.MaxProtocol = TrafficProtocol
	f.accept(&UpdateReplica{self})
	if due := f.s.ProtocolDue(nil); due != 0 {
		t.Errorf("expected no protocol for a deleted route, found %d", due)
	}
	f.accept(&PutObject{ObjectKey: key, Spec: route.Spec})
	self.MaxProtocol = TrafficProtocol - 1
	f.refuse(&UpdateReplica{self}, ErrProtocol)
}

func TestPathParsingRequiresProtocol11(t *testing.T) {
	for key, spec := range map[catalog.ObjectKey]string{
		{Kind: catalog.KindAccessPolicy, Name: "shop/deny"}:               `{"pathParsing":{"semicolons":"Literal"}}`,
		{Kind: catalog.KindClusterAccessPolicy, Name: "west-1/shop/deny"}: `{"spec":{"pathParsing":{"semicolons":"Literal"}}}`,
	} {
		f, self := newFoundedFixture(t), replica("a", "west-1")
		self.MaxProtocol = NetworkProtocol
		f.accept(&UpdateReplica{self})
		f.accept(&PutObject{ObjectKey: key, Spec: []byte(`{"deny":[{"name":"pathParsing"}]}`)})
		f.refuse(&PutObject{ObjectKey: key, Spec: []byte(spec)}, ErrProtocol)

		self.MaxProtocol = 11
		f.accept(&UpdateReplica{self})
		if due := f.s.ProtocolDue([]catalog.Object{{ObjectKey: key, Spec: []byte(spec)}}); due != 11 {
			t.Errorf("%s: expected protocol 11 to be due at its adoption, found %d", key, due)
		}
		f.accept(&PutObject{ObjectKey: key, Spec: []byte(spec)})
		self.MaxProtocol = NetworkProtocol
		f.refuse(&UpdateReplica{self}, ErrProtocol)
	}
}

func TestAdoptedAccessPolicyPutsItsProtocolInForce(t *testing.T) {
	policy := []catalog.Object{{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindAccessPolicy, Name: "shop/deny"}, Spec: []byte("{}"), Version: catalog.ObjectVersion{Generation: 1, Region: "eu"},
	}}
	for _, adoptedBeforeUpgrade := range []bool{false, true} {
		f, self, adopting := newFoundedFixture(t), replica("a", "west-1"), policy
		if adoptedBeforeUpgrade {
			f.accept(&MergeObjects{Objects: policy})
			adopting = nil
		}
		self.MaxProtocol = TrafficProtocol
		f.accept(&UpdateReplica{self})
		f.accept(&MergeObjects{Objects: adopting, Protocol: f.s.ProtocolDue(adopting)})
		if found := f.s.About().Protocol; found != TrafficProtocol || f.s.ProtocolDue(nil) != 0 {
			t.Errorf("adopted before the upgrade: %t; expected protocol %d and nothing more due, found %d", adoptedBeforeUpgrade, TrafficProtocol, found)
		}
	}
}
