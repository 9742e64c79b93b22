package registry

import (
	"context"
	"errors"
	"fmt"

	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/state"
)

// Found creates (founds) a region by writing its initial Raft commands, at the first start of its first replica.
func (r *Registry) Found(ctx context.Context, founding *datadir.Founding) error {
	commands := []state.Command{&founding.Found, founding.Secrets}
	switch {
	case founding.Secrets == nil: // a restore has kept the keys; write any command, because an empty log would look like a lost one
		commands = []state.Command{&state.Audit{Action: "start", Target: r.Members.Self.Region, Detail: "from a backup"}}
	case founding.Restored:
		r.expectCurrentGenerations(founding.Secrets)
		commands = commands[1:] // the region exists already, so write only its secrets
	}
	if founding.Trust != nil {
		commands = append(commands, founding.Trust)
	}
	for _, cmd := range commands {
		err := r.Region.Write(ctx, cmd)
		for consensus.IsTransient(err) && ctx.Err() == nil {
			r.Log.Warn("the region is not founded yet; trying again", "error", err)
			err = r.Region.Write(ctx, cmd)
		}
		if err != nil && !errors.Is(err, state.ErrConflict) { // a conflict means that an earlier attempt has succeeded
			return fmt.Errorf("create the region: %w", err)
		}
	}
	// Unseal the secrets now, so that they are available for the first join.
	if err := r.Keystore.Refresh(r.Region.Secrets()); err != nil {
		return fmt.Errorf("create the region: %w", err)
	}
	r.Log.Info("the region is founded", "restored", founding.Restored)
	return nil
}

// expectCurrentGenerations makes the writes replace the secrets that the state holds now.
func (r *Registry) expectCurrentGenerations(p *state.PutSecrets) {
	r.Region.Read(func(s *state.State) {
		for i := range p.Secrets {
			old, _ := s.Secret(p.Secrets[i].Name)
			p.Secrets[i].Expect = old.Generation
		}
	})
}
