package state

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

func TestBatchIsAtomic(t *testing.T) {
	put := func(name string) *PutObject {
		return &PutObject{ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: name}, Spec: []byte("{}")}
	}
	set := catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "n", Name: "s"}},
		Source: "api",
	}
	sets := &PutSets{Cluster: "west-1", Source: "api", Upserts: []catalog.EndpointSet{set}}
	newProtocol1Fixture(t).mustRefuse(Batch(put("n/z"), put("n/a")), ErrProtocol) // its replica supports only protocol 1

	f := newUpgradedFixture(t)
	// One bad step refuses the whole batch; mustRefuse checks that n/z was not written. The bad steps are the deletion of a missing
	// object, a command that batches do not support, two commands in one step, and an object that is too large.
	f.mustRefuse(Batch(put("n/z"), sets, &PutObject{ObjectKey: put("n/missing").ObjectKey, Deleted: true}), ErrNotFound)
	f.mustRefuse(Batch(put("n/z"), &RaiseProtocol{Protocol: 2}), ErrInvalid)
	f.mustRefuse(&batch{Steps: []step{{Object: put("n/z"), Sets: sets}}}, ErrInvalid)
	f.mustRefuse(Batch(put("n/z"), &PutObject{ObjectKey: put("n/large").ObjectKey, Spec: make([]byte, catalog.MaxSpec+1)}), ErrInvalid)

	// A valid batch makes one delta. Its objects get timestamps (HLC) in the order of the steps, not of their names.
	entries := len(f.state.Audit(0)) // 0 means all entries
	if _, delta := f.mustApply(Batch(put("n/z"), sets, put("n/a"))); len(delta.Upserts) != 3 {
		t.Errorf("expected one delta with three records, found %+v", delta)
	}
	first, second := f.state.Object(put("n/z").ObjectKey), f.state.Object(put("n/a").ObjectKey)
	if first.Version.HLC >= second.Version.HLC {
		t.Errorf("expected the first object to be the older one, found %v and %v", first.Version, second.Version)
	}
	if added := f.state.Audit(0); len(added) != entries+2 { // endpoint sets are not audited
		t.Errorf("expected an audit entry for each object, found %v", added)
	}
	if f.state.About().Protocol != raftprotocol.Batches { // a command raises the protocol to the version that it requires
		t.Errorf("expected protocol %d in force, found %d", raftprotocol.Batches, f.state.About().Protocol)
	}
}
