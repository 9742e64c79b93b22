package replica

import (
	"context"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/replica/builtin"
)

// objects returns the service behind "federator apply", for a caller with every role.
func (r *Replica) objects() kindspb.ObjectsServer {
	return r.operator.Objects(builtin.Kinds(), func(context.Context, catalog.Role) error { return nil })
}
