package operator

import (
	"context"

	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/kinds/kindspb"
)

// applyExternalServices writes external services, and warns of those that then have no effect.
func applyExternalServices(ctx context.Context, s *Server, changes []*objectChange, _ *kindspb.ChangeRequest) error {
	s.store().AwaitCatalog(ctx)
	written := map[string][]byte{}
	for _, c := range changes {
		written[c.Name] = c.Spec
	}
	warnings := external.Preview(s.Catalog.Objects(), written, s.Zone)
	for _, c := range changes {
		c.warnings = most(warnings[c.Name], maxSuggested)
		if _, err := s.write(ctx, c.key(), c.Spec); err != nil {
			return reworded(err, "%s: %s", c.label())
		}
	}
	return nil
}
