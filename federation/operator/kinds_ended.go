package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/rollout/canary"
)

// exceptEnded wraps the function that applies Rollout documents. An exported document whose rollout
// had ended is stored without starting it, if the document is new here. It then stays unchanged when
// the original file is applied too.
func exceptEnded(apply changeFunc) changeFunc {
	return func(ctx context.Context, s *Server, changes []*objectChange, r *kindspb.ChangeRequest) error {
		for _, c := range changes {
			change := apply
			if _, err := s.object(c.Kind.StoredAs, c.Name); c.Ended != "" && err != nil {
				change = oneByOne(storeEndedRollout)
			}
			if err := change(ctx, s, []*objectChange{c}, r); err != nil {
				return err
			}
		}
		return nil
	}
}

func storeEndedRollout(ctx context.Context, s *Server, c *objectChange, _ *kindspb.ChangeRequest) error {
	var spec canary.Spec
	if err := json.Unmarshal(c.Spec, &spec); err != nil {
		return err
	}
	namespace, _, _ := strings.Cut(c.Name, "/")
	s.store().AwaitCatalog(ctx)
	if s.Catalog.RolloutsOf(catalog.ServiceName{Namespace: namespace, Name: spec.Service}).Active.Backend.Name != spec.To {
		c.warnings = []string{fmt.Sprintf("no rollout starts, because the document's status says that it had ended (%.20s); "+
			"to start it, run \"federator delete rollout %s\" and apply the document without its status", c.Ended, c.Name)}
	}
	_, err := s.write(ctx, c.key(), c.Spec)
	return err
}
