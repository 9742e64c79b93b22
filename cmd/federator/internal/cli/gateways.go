package cli

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/kinds/kindspb"
)

// WarnOfUnknownGateway warns if the agent knows no Gateway NAMESPACE/NAME. It is no error, because the Gateway may
// be applied later, or be in another cluster.
func (a *App) WarnOfUnknownGateway(ctx context.Context, conn grpc.ClientConnInterface, name string) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	_, err := kindspb.NewObjectsClient(conn).List(ctx, &kindspb.ListRequest{Kind: "Gateway", Name: name, FromClusters: true})
	if status.Code(err) == codes.NotFound {
		a.Progress("warning: the agent knows no Gateway " + name + "; compare the name with: federator get gateways")
	}
}
