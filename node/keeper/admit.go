package keeper

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/nodespb"
)

// admission admits the daemons. Any workload can reach the xDS port, but only the cluster's admin can start a pod in kube-system.
type admission struct {
	nodespb.UnimplementedNodesServer
	keeper *Keeper
}

// Follow implements [nodespb.NodesServer].
func (g admission) Follow(stream Stream) error {
	node, err := g.nodeOf(stream.Context())
	if err != nil {
		return err
	}
	return g.keeper.serve(node, stream)
}

// nodeOf returns the node to which the API server has bound the caller's token.
func (g admission) nodeOf(ctx context.Context) (string, error) {
	tokens := metadata.ValueFromIncomingContext(ctx, kubenames.NodeTokenHeader)
	// The certificate is checked first, so that other workloads cause no reviews.
	if g.keeper.Cluster == nil || len(tokens) != 1 || !isDaemon(g.keeper.CallerOf(ctx)) {
		return "", status.Error(codes.PermissionDenied, "only the daemons of this replica's Kubernetes cluster may call this")
	}
	account, node, err := g.keeper.Review(ctx, tokens[0])
	switch {
	case err != nil:
		return "", status.Error(codes.Unauthenticated, err.Error())
	case !isDaemon(account) || node == "":
		return "", status.Error(codes.PermissionDenied, "the token is not that of a node's daemon, or the API server does not name its node")
	}
	return node, nil
}

func isDaemon(id identity.ID) bool {
	return id.Namespace == kubenames.NodeDaemonNamespace && id.Name == kubenames.NodeDaemon
}
