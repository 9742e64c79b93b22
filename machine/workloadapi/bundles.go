package workloadapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds/bundle"
)

// retryBundles is the longest pause after the agent did not answer.
const retryBundles = 10 * time.Second

// bundles are those of the agent's last answer. They never change.
type bundles struct {
	version string
	// own is here for its JWT keys. Its roots come with each certificate, which rotations wait for.
	own     bundle.Bundle
	foreign []foreign
}

type foreign struct {
	id string
	bundle.Bundle
	workloads []string
}

// foreign returns the bundles of other trust domains that the caller gets, by their SPIFFE ID.
func (g grant) foreign() map[string]bundle.Bundle {
	all := map[string]bundle.Bundle{}
	for _, f := range g.bundles.foreign {
		if slices.ContainsFunc(g.certificates, func(c *certificate) bool { return bundle.IsFor(f.workloads, c.id.Namespace, c.id.Name) }) {
			all[f.id] = f.Bundle
		}
	}
	return all
}

func (s *Server) currentBundles() *bundles {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bundles
}

func (s *Server) followBundles(ctx context.Context) {
	for failed := false; ; {
		pause := cmp.Or(s.agent.Poll, s.currentBundles().own.Refresh, bundle.UsualRefresh)
		if failed {
			pause = min(pause, retryBundles)
		}
		if !wait.For(ctx, pause) {
			return
		}
		err := s.refresh(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			s.log.Warn("could not refresh the bundles; keeping the previous ones", "error", err)
		}
		failed = err != nil
	}
}

// refreshOnDemand is for a token of a key that is not known: one of a new region, for example.
func (s *Server) refreshOnDemand(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // a caller waits
	defer cancel()
	return s.onDemand.Allow() && s.refresh(ctx) == nil
}

func (s *Server) refresh(ctx context.Context) error {
	if err := s.refreshing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.refreshing.Release(1)
	s.mu.Lock()
	known, newest := s.bundles, &certificate{}
	for _, c := range s.held {
		if c.notAfter.After(newest.notAfter) {
			newest = c
		}
	}
	s.mu.Unlock()
	request, err := newest.holder.AskBundles(known.version, time.Now())
	if err != nil {
		return err
	}
	answer, err := s.agent.GetBundles(ctx, request)
	if err != nil || answer.GetVersion() == known.version {
		return err
	}
	next := &bundles{version: answer.GetVersion()}
	for _, d := range answer.GetBundles() {
		var b bundle.Bundle
		if err := b.UnmarshalJSON(d.GetBundle()); err != nil {
			return fmt.Errorf("the bundle of %s: %w", d.GetTrustDomain(), err)
		}
		if d.GetTrustDomain() == s.trustDomain {
			next.own = b
		} else {
			next.foreign = append(next.foreign, foreign{"spiffe://" + d.GetTrustDomain(), b, d.GetWorkloads()})
		}
	}
	if next.own.Sequence < known.own.Sequence { // a replica that is behind must not bring a tainted key back
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bundles = next
	s.notify()
	return nil
}
