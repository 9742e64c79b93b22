package ratelimit

import (
	"context"

	"github.com/federator/federator/internal/feature"
)

// Feature returns what a replica runs and serves for regional rate limits.
func (s *Service) Feature() feature.Feature {
	return feature.Feature{
		Run:               []func(context.Context) error{s.Run},
		Register:          s.RegisterForReplicas,
		RegisterForEnvoys: s.RegisterForEnvoys,
	}
}
