package ledger

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/telemetry/arrivals"
)

// clientWindow is the shortest period of the clients' reports in a look. Each client reports at least once in it.
const clientWindow = 6 * time.Second

// Reader takes a look at the callers of a scope's services, in all regions. previous is the time of the last look, and the new one
// has all that clients have reported since. If it is zero, the look has their history too.
type Reader func(ctx context.Context, scope catalog.Scope, previous time.Time) *Look

// NewReader returns a reader that asks the replicas.
func NewReader(x *arrivals.Service) Reader {
	return func(ctx context.Context, scope catalog.Scope, previous time.Time) *Look {
		now := time.Now()
		selection := &arrivalspb.Selection{ClientWindow: durationpb.New(clientWindow), WithHistory: previous.IsZero()}
		if !previous.IsZero() {
			selection.ClientWindow = durationpb.New(max(clientWindow, now.Sub(previous)+time.Second))
		}
		if s := x.Catalog.Service(scope.Service); s != nil && len(s.Versions) == 0 {
			selection.Service = s.Name.String()
		}
		return &Look{At: now, View: x.Look(ctx, selection), Conditions: x.Catalog.Conditions()}
	}
}
