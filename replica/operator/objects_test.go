package operator

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// eu-central deletes a policy, and an operator then writes it again here. That write must win in both regions, even if this
// region has not yet adopted the deletion (copied it into its Raft state), or its clock is behind.
func TestWriteSupersedesRemoteDeletion(t *testing.T) {
	tests := []struct {
		name  string
		held  bool          // the local region holds the deleted object
		ahead time.Duration // how far the deletion is ahead of the local clock
	}{
		{name: "adopted object", held: true, ahead: -time.Second},
		{name: "object not adopted yet", held: false, ahead: -time.Second},
		{name: "adopted object, clock a second behind", held: true, ahead: time.Second},
		{name: "adopted object, clock near the skew limit", held: true, ahead: state.MaxClockSkew - time.Minute},
		{name: "object not adopted yet, clock behind", held: false, ahead: time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := newFixture(t)
			europe := newEurope(f)
			if tt.held {
				_, err := f.applyPolicy("default", `{"regionOrder":["us-west"]}`)
				must.OK(f.t, err)
				europe.adopt(f.storedObject(europe.policy))
			} else {
				europe.commit(time.Now().Add(-time.Minute), &state.PutObject{ObjectKey: europe.policy, Spec: []byte(`{}`)})
			}
			europe.commit(time.Now().Add(tt.ahead), &state.PutObject{ObjectKey: europe.policy, Deleted: true})
			europe.publish()
			if _, err := f.getObject(kinds.KindResolutionPolicy, "default"); err == nil {
				t.Fatal("expected the deletion in eu-central to hide the policy here")
			}
			const spec = `{"regionOrder":["eu-central"]}`
			_, err := f.applyPolicy("default", spec)
			must.OK(f.t, err)
			europe.adopt(f.storedObject(europe.policy))
			for region, held := range map[string]*catalog.Object{
				"us-west":    f.storedObject(europe.policy),
				"eu-central": europe.state.Object(europe.policy),
			} {
				// The creation is generation 1, the deletion 2, and this write 3.
				if held == nil || held.Deleted || held.Version.Generation != 3 || string(held.Spec) != spec {
					t.Errorf("expected %s to hold the write, in generation 3, found %v", region, held)
				}
			}
			if _, err := f.getObject(kinds.KindResolutionPolicy, "default"); err != nil {
				t.Errorf("expected the policy to be listed, found %v", err)
			}
		})
	}
}

// eu-central has written a policy with a clock that is more than MaxClockSkew (5 minutes) ahead. This region cannot accept that
// version, and so cannot write a successor to it.
func TestWriteIsRefusedBehindUnadoptableVersion(t *testing.T) {
	f := newFixture(t)
	europe := newEurope(f)
	europe.commit(time.Now().Add(state.MaxClockSkew+time.Minute), &state.PutObject{
		ObjectKey: europe.policy,
		Spec:      []byte(`{"regionOrder":["eu-central"]}`),
	})
	europe.publish()
	_, err := f.applyPolicy("default", `{"regionOrder":["us-west"]}`)
	expectRefusal(t, err, codes.FailedPrecondition, "CLOCK")
	if !strings.Contains(err.Error(), "eu-central is 6m0s ahead") || f.storedObject(europe.policy) != nil {
		t.Errorf("expected nothing written and the skew named, found %v and %v", f.storedObject(europe.policy), err)
	}
}

// europe is the state of the region eu-central, with a clock of its own.
type europe struct {
	local  *fixture
	state  *state.State
	seq    uint64
	policy catalog.ObjectKey
}

func newEurope(f *fixture) *europe {
	e := &europe{
		local:  f,
		state:  state.NewState(),
		seq:    1,
		policy: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: catalog.DefaultPolicy},
	}
	e.commit(time.Now(), &state.Found{
		TrustDomain: domain,
		Region:      "eu-central",
		Epoch:       1,
		Founder:     "e",
		Replica:     replicaOf("eu-central", "e0", "eu-1"),
	})
	return e
}

func (e *europe) commit(now time.Time, cmd state.Command) {
	e.local.t.Helper()
	env, err := state.NewEnvelope(state.Meta{ID: state.NewID(), Time: now, Actor: "other"}, cmd)
	must.OK(e.local.t, err)
	result, _, err := e.state.Apply(env)
	must.OK(e.local.t, err)
	must.OK(e.local.t, result.Err())
}

// adopt merges an object of the other region.
func (e *europe) adopt(o *catalog.Object) {
	e.local.t.Helper()
	e.commit(time.Now(), &state.MergeObjects{Objects: []catalog.Object{*o}})
}

// publish sends the policy to us-west, whose leader has yet to adopt it.
func (e *europe) publish() {
	e.local.t.Helper()
	e.seq++
	must.OK(e.local.t, e.local.server.Catalog.Apply(catalog.Delta{
		Region: "eu-central", Version: catalog.Version{Epoch: 1, Seq: e.seq}, Upserts: []catalog.Record{{Object: e.state.Object(e.policy)}},
	}, time.Now()))
}

// storedObject returns an object from the Raft state of us-west.
func (f *fixture) storedObject(key catalog.ObjectKey) (o *catalog.Object) {
	f.node.Read(func(s *state.State) { o = s.Object(key) })
	return o
}

// The policy of eu-central is in the catalog, but not yet in the local Raft state, which a consistent read uses. List and Get each
// catch up once.
func TestConsistentReadCatchesUp(t *testing.T) {
	f := newFixture(t)
	europe := newEurope(f)
	europe.commit(time.Now(), &state.PutObject{ObjectKey: europe.policy, Spec: []byte(`{}`)})
	europe.publish()
	const consistently, fromCatalog = true, false
	list := func(name string, consistent bool) (*kindspb.ListResponse, error) {
		return f.objects().List(f.localContext(), &kindspb.ListRequest{Kind: kinds.KindResolutionPolicy, Name: name, Consistent: consistent})
	}
	read := func(consistent bool) (listed int, get error) {
		t.Helper()
		all, err := list("", consistent)
		must.OK(f.t, err)
		_, get = list("default", consistent)
		return len(all.GetObjects()), get
	}
	if n, err := read(fromCatalog); n != 1 || err != nil || f.caughtUp != 0 {
		t.Errorf("expected the policy without catching up, found %d policies, %v, %d catch-ups", n, err, f.caughtUp)
	}
	if n, err := read(consistently); n != 0 || rpc.Reason(err) != "NOT_FOUND" || f.caughtUp != 2 {
		t.Errorf("expected no policy after two catch-ups, found %d policies, %v, %d catch-ups", n, err, f.caughtUp)
	}

	// The local region adopts the policy.
	f.commit(&state.MergeObjects{Objects: []catalog.Object{*europe.state.Object(europe.policy)}})
	if n, err := read(consistently); n != 1 || err != nil {
		t.Errorf("expected the policy once it is in the Raft state, found %d, %v", n, err)
	}

	// A replica that cannot catch up refuses consistent reads.
	f.cannotCatchUp = state.FromCode("no-quorum", "none leads")
	_, err := list("", consistently)
	expectRefusal(t, err, codes.FailedPrecondition, "NO_QUORUM")
	_, err = list("default", consistently)
	expectRefusal(t, err, codes.FailedPrecondition, "NO_QUORUM")
}

// The responses "unchanged" and "not found" are acknowledgements too, so a lagging replica must catch up before it gives them.
func TestNoOpResponseCatchesUpFirst(t *testing.T) {
	f := newFixture(t)
	const dryRun, write = true, false
	apply := func(dry bool) (*kindspb.Change, error) {
		request := requests.Policy("default", `{"regionOrder":["us-west"]}`)
		request.DryRun = dry
		return f.applyOne(request)
	}
	err := f.deleteObject(kinds.KindResolutionPolicy, "default")
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
	if f.caughtUp != 1 {
		t.Errorf("expected one catch-up before NOT_FOUND, found %d", f.caughtUp)
	}
	if r, err := apply(write); err != nil || r.GetAction() != "created" || f.caughtUp != 2 {
		t.Fatalf("expected a creation after a second catch-up, found %v, %v", r, err)
	}
	if r, err := apply(dryRun); err != nil || r.GetAction() != "unchanged" || f.caughtUp != 2 {
		t.Errorf("expected an unchanged dry run without a catch-up, found %v, %v", r, err)
	}
	if r, err := apply(write); err != nil || r.GetAction() != "unchanged" || f.caughtUp != 3 {
		t.Errorf("expected an unchanged policy after a third catch-up, found %v, %v, %d", r, err, f.caughtUp)
	}
	// The response must reflect changes that arrive while the replica catches up.
	key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: catalog.DefaultPolicy}
	f.appliedAtCatchUp = &state.PutObject{ObjectKey: key, Spec: []byte(`{"regionOrder":["eu-central"]}`)}
	// The creation was generation 1, the change that arrives is 2, and this write is 3.
	if r, err := apply(write); err != nil || r.GetAction() != "changed" || f.storedObject(key).Version.Generation != 3 {
		t.Errorf("expected it to be written again, found %v, %v", r, err)
	}
	f.commit(&state.PutObject{ObjectKey: key, Deleted: true})
	f.appliedAtCatchUp = &state.PutObject{ObjectKey: key, Spec: []byte(`{}`)}
	if err := f.deleteObject(kinds.KindResolutionPolicy, "default"); err != nil {
		t.Errorf("expected what arrived meanwhile to be deleted, found %v", err)
	}

	// A replica that cannot catch up must not answer "not found".
	f.cannotCatchUp = state.FromCode("no-quorum", "none leads")
	err = f.deleteObject(kinds.KindResolutionPolicy, "default")
	expectRefusal(t, err, codes.FailedPrecondition, "NO_QUORUM")
}
