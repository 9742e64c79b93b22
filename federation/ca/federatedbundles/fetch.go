// Package federatedbundles implements SPIFFE federation. It fetches the bundles of other trust domains, and
// serves the local bundle and the OpenID Connect discovery documents.
package federatedbundles

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds/bundle"
	"github.com/federator/federator/peering/membership"
)

// shortestRefresh keeps a partner's refresh hint from causing frequent Raft writes.
const shortestRefresh = 30 * time.Second

// After a failed fetch, the pause doubles from firstRetry to maxRetry.
const firstRetry, maxRetry = 2 * time.Second, time.Minute

// Fetcher keeps the bundles of other trust domains up to date in Raft. A region's leader runs one for its term.
type Fetcher struct {
	Members *membership.Members
	Region  *consensus.Region
	Certs   *issuer.Issuer
	Log     *slog.Logger

	due map[string]*fetchState // by trust domain
}

// fetchState says when an endpoint is fetched next, unless an admin changes its configuration.
type fetchState struct {
	version catalog.ObjectVersion
	at      time.Time
	backoff time.Duration // zero after a successful fetch
}

func (v *fetchState) schedule(now time.Time, interval time.Duration, succeeded bool) {
	if succeeded {
		v.at, v.backoff = now.Add(interval), 0
		return
	}
	v.backoff = wait.Backoff(v.backoff, firstRetry, min(maxRetry, interval))
	v.at = now.Add(v.backoff)
}

// Refresh fetches the bundles that are due, and deletes orphaned ones. It returns when the next fetch
// is due, or the zero time if there is nothing to fetch.
func (f *Fetcher) Refresh(ctx context.Context) (nextDue time.Time, err error) {
	if !feature.MayWrite(f.Region.About()) {
		return nextDue, nil
	}
	objects := f.Members.Catalog.Objects(bundle.KindTrustDomain, bundle.KindFetched)
	regions := f.Members.Regions()
	foreign := bundle.ForeignOf(f.Members.TrustDomain, objects, regions)
	errs := make([]error, len(foreign))
	if len(foreign) > 0 {
		localBundle := f.Certs.Bundle()
		due := map[string]*fetchState{} // replaces f.due, which forgets the deleted trust domains
		known := bundle.ByName(f.Members.TrustDomain, localBundle, foreign)
		var fetches sync.WaitGroup
		for i, domain := range foreign {
			next := f.due[domain.Name]
			if next == nil || next.version != domain.Object.Version {
				next = &fetchState{version: domain.Object.Version}
			}
			due[domain.Name] = next
			if domain.Endpoint.URL == "" || time.Now().Before(next.at) {
				continue
			}
			fetches.Go(func() {
				fetched, err := domain.Endpoint.Fetch(ctx, known)
				if err == nil {
					err = fetched.Follows(domain.Bundle) // rejects a bundle that is too large, or older than the known one
				}
				errs[i] = f.record(ctx, domain, fetched, err)
				if err == nil {
					domain.Bundle = fetched // its hint replaces that of the previous bundle
				}
				next.schedule(time.Now(), interval(domain.Bundle, localBundle.Refresh), err == nil && errs[i] == nil)
			})
		}
		fetches.Wait()
		f.due = due
	}
	for _, domain := range foreign {
		if at := f.due[domain.Name].at; domain.Endpoint.URL != "" && (nextDue.IsZero() || at.Before(nextDue)) {
			nextDue = at
		}
	}
	return nextDue, errors.Join(append(errs, f.sweep(ctx, objects, foreign, regions))...)
}

// interval is the time between successful fetches, which follows the partner's hint. It is at least shortestRefresh, or this
// federation's own hint if that is shorter.
func interval(b bundle.Bundle, localHint time.Duration) time.Duration {
	return max(cmp.Or(b.Refresh, bundle.UsualRefresh), min(shortestRefresh, localHint))
}

// record stores the result of a fetch, but only if the bundle has changed, or fetching has started or stopped failing.
func (f *Fetcher) record(ctx context.Context, domain bundle.Foreign, got bundle.Bundle, err error) error {
	before, now := domain.Fetched[f.Members.Self.Region], time.Now()
	next := bundle.Fetched{For: domain.Object.Version, Bundle: &got, At: now}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil && before.Error != "": // the failure is already stored
		return fmt.Errorf("%s: %w", domain.Name, err)
	case err != nil:
		next.Bundle, next.At = before.Bundle, before.At // keep the last good bundle
		next.Error, next.Since = fmt.Sprintf("%.500s", err), now
	case before.Error == "" && before.Bundle != nil && sameBundle(*before.Bundle, got) && sameBundle(domain.Bundle, got):
		return nil // both this region's copy and the bundle in effect are up to date
	default:
		f.Log.Info("fetched the bundle of a trust domain",
			"trustDomain", domain.Name, "sequence", got.Sequence, "roots", len(got.Roots), "jwtKeys", len(got.JWTKeys))
	}
	spec, err := json.Marshal(next)
	if err != nil {
		return err
	}
	return f.Region.Write(ctx, &state.PutObject{ObjectKey: bundle.FetchedKey(domain.Name, f.Members.Self.Region), Spec: spec})
}

// sameBundle compares bundles without regard to the order of their keys, which go-spiffe changes with each response.
func sameBundle(a, b bundle.Bundle) bool {
	text := func(b bundle.Bundle) []byte {
		b.JWTKeys = slices.SortedFunc(slices.Values(b.JWTKeys), func(x, y bundle.JWTKey) int { return strings.Compare(x.ID, y.ID) })
		text, _ := b.MarshalJSON() // both were read from JSON
		return text
	}
	return bytes.Equal(text(a), text(b))
}

// sweep deletes this region's copies of the bundles of deleted trust domains. In the authority region it also
// deletes the copies of removed regions.
func (f *Fetcher) sweep(ctx context.Context, objects []*catalog.Object, foreign []bundle.Foreign, regions []string) error {
	for _, o := range objects {
		if o.Kind != bundle.KindFetched || o.Deleted {
			continue
		}
		name, region, _ := strings.Cut(o.Name, "@")
		wanted := slices.ContainsFunc(foreign, func(d bundle.Foreign) bool { return d.Name == name })
		ownOrphan := region == f.Members.Self.Region && !wanted
		regionRemoved := !slices.Contains(regions, region)
		if ownOrphan || (f.Region.About().Authority && regionRemoved) {
			if err := f.Region.Write(ctx, &state.PutObject{ObjectKey: o.ObjectKey, Deleted: true}); err != nil && !errors.Is(err, state.ErrNotFound) {
				return err
			}
		}
	}
	return nil
}
