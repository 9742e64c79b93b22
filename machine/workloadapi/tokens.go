package workloadapi

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/identity/jwtsvid"
)

const (
	// maxTokens limits the cached tokens of one identity. Clients request a token for each of their
	// calls.
	maxTokens = 64
	// Token requests use at most half of a replica's rate limit for an address. The rest is left
	// for certificate renewals.
	tokensPerSecond, tokenBurst = 1, 15
	tokenTimeout                = 10 * time.Second
	// renewalTimeout is how long a caller waits for a new token while the cached one is still valid.
	renewalTimeout = time.Second
)

// tokens caches the JWT-SVIDs of all identities.
type tokens struct {
	asking singleflight.Group

	mu sync.Mutex
	of map[identity.ID]*jwtCache
}

// jwtCache has the tokens of one identity, by audience.
type jwtCache struct {
	kept  map[string]token
	limit *rate.Limiter
}

type token struct {
	text, key     string
	renew, expiry time.Time
}

func (t *tokens) find(id identity.ID, audience string) (token, *rate.Limiter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of == nil {
		t.of = map[identity.ID]*jwtCache{}
	}
	if t.of[id] == nil {
		t.of[id] = &jwtCache{map[string]token{}, rate.NewLimiter(tokensPerSecond, tokenBurst)}
	}
	return t.of[id].kept[audience], t.of[id].limit
}

// keep makes room by dropping the token that ends first.
func (t *tokens) keep(id identity.ID, audience string, got token) {
	t.mu.Lock()
	defer t.mu.Unlock()
	kept := t.of[id].kept
	kept[audience] = got
	if len(kept) > maxTokens {
		for name, other := range kept {
			if other.expiry.Before(kept[audience].expiry) {
				audience = name
			}
		}
		delete(kept, audience)
	}
}

// token returns a token with at least half of its lifetime left. While the agent is unreachable, it
// returns any cached token that has not expired.
func (s *Server) token(ctx context.Context, c *certificate, audience []string) (string, error) {
	name := fmt.Sprintf("%q", audience)
	before, limit := s.tokens.find(c.id, name)
	usable := s.currentBundles().own.Key(before.key) != nil && time.Until(before.expiry) > 2*renewalTimeout
	if usable && time.Now().Before(before.renew) {
		return before.text, nil
	}
	var fallback <-chan time.Time
	if usable {
		fallback = time.After(renewalTimeout)
	}
	asked := s.tokens.asking.DoChan(c.id.String()+name, func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tokenTimeout) // others wait for it too
		defer cancel()
		if limit.Wait(ctx) != nil {
			return nil, fmt.Errorf("expected at most %d new token a second, found more; use fewer audiences", tokensPerSecond)
		}
		got, err := s.issue(ctx, c, audience)
		if err == nil {
			s.tokens.keep(c.id, name, got)
		}
		return got.text, err
	})
	select {
	case result := <-asked:
		if result.Err == nil {
			return result.Val.(string), nil
		} else if !usable {
			return "", result.Err
		}
	case <-fallback:
	case <-ctx.Done():
		return "", ctx.Err()
	}
	return before.text, nil
}

func (s *Server) issue(ctx context.Context, c *certificate, audience []string) (t token, err error) {
	now := time.Now()
	request, err := c.holder.AskToken(audience, jwtsvid.UsualTTL, now)
	if err != nil {
		return t, err
	}
	answer, err := s.agent.IssueJWT(ctx, request)
	if err != nil {
		return t, err
	}
	var claims jwt.Claims
	parsed, err := jwt.ParseSigned(answer.GetToken(), []jose.SignatureAlgorithm{jose.RS256})
	if err == nil {
		err = parsed.UnsafeClaimsWithoutVerification(&claims) // it comes from a proven replica
	}
	if err != nil {
		return t, fmt.Errorf("the agent's answer: %w", err)
	}
	life := claims.Expiry.Time().Sub(claims.IssuedAt.Time()) // the clocks may be apart
	t = token{answer.GetToken(), parsed.Headers[0].KeyID, now.Add(life / 2), now.Add(life)}
	if s.currentBundles().own.Key(t.key) == nil {
		s.refreshOnDemand(ctx)
	}
	return t, nil
}
