package operator

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/requests"
)

// objects returns the service behind "federator apply", for a caller with every role.
func (f *fixture) objects() kindspb.ObjectsServer {
	return f.server.Objects(builtin.Kinds(), func(context.Context, catalog.Role) error { return nil })
}

// applyOne applies a request, and returns the change of its first object.
func (f *fixture) applyOne(r *kindspb.ChangeRequest) (*kindspb.Change, error) {
	response, err := f.objects().Apply(f.localContext(), r)
	if err != nil {
		return nil, err
	}
	return response.GetChanges()[0], nil
}

func (f *fixture) applyPolicy(name, spec string) (*kindspb.Change, error) {
	return f.applyOne(requests.Policy(name, spec))
}

func (f *fixture) deleteObject(kind, name string) error {
	_, err := f.objects().Delete(f.localContext(), requests.Object(kind, name, ""))
	return err
}

// getObject returns an object that an operator has written.
func (f *fixture) getObject(kind, name string) (*kindspb.Object, error) {
	found, err := f.objects().List(f.localContext(), &kindspb.ListRequest{Kind: kind, Name: name})
	if err != nil {
		return nil, err
	}
	return found.GetObjects()[0], nil
}

func (f *fixture) evacuations() *evacuation.Service {
	return &evacuation.Service{
		Store: f.server.Store,
		Callers: func(context.Context, catalog.Scope, time.Time) *ledger.Look {
			return &ledger.Look{Conditions: f.server.Catalog.Conditions()}
		},
		TestStandbys: func(context.Context, catalog.Drill) []drill.Finding { return nil },
	}
}

// wholeRegion asks for the evacuation of all traffic of a region.
func wholeRegion(region string, d time.Duration) *evacuationpb.StartRequest {
	return &evacuationpb.StartRequest{Scope: &evacuationpb.Scope{Region: region}, Percent: 100, Duration: durationpb.New(d)}
}
