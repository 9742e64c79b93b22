package fleet

import (
	"context"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/test/support/requests"
)

// Apply sends what "federator apply" sends, without starting a process. Package requests builds the request.
func (r *Replica) Apply(request *kindspb.ChangeRequest) error {
	return r.withConn(func(ctx context.Context, conn grpc.ClientConnInterface) error {
		_, err := kindspb.NewObjectsClient(conn).Apply(ctx, request)
		return err
	})
}

// Policy returns the JSON of a resolution policy.
func (r *Replica) Policy(name string) (spec string, err error) {
	err = r.withConn(func(ctx context.Context, conn grpc.ClientConnInterface) error {
		found, err := requests.GetPolicy(ctx, kindspb.NewObjectsClient(conn), name, false)
		spec = string(found)
		return err
	})
	return spec, err
}

// Policies returns the names of the resolution policies, in order.
func (r *Replica) Policies() (names []string, err error) {
	err = r.withConn(func(ctx context.Context, conn grpc.ClientConnInterface) error {
		found, err := requests.ListPolicies(ctx, kindspb.NewObjectsClient(conn))
		for _, policy := range found {
			names = append(names, policy.GetName())
		}
		return err
	})
	return names, err
}
