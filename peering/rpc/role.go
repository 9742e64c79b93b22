package rpc

import (
	"context"

	"github.com/federator/federator/catalog"
)

// RequireRole returns an error unless the caller of ctx has the role. It is for methods whose role
// depends on the request, and adds to [Access.Authorise], which has admitted the caller already.
func (a *Access) RequireRole(ctx context.Context, role catalog.Role) error {
	p, ok := PeerOf(ctx)
	if !ok {
		return denied("the caller is not known")
	}
	return a.operator(p, role)
}
