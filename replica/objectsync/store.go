package objectsync

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kube"
)

const (
	// The rate of changes, in the cluster and in one namespace. Each change takes space in the
	// region's audit trail, and is evaluated by every replica. Rollbacks are exempt.
	clusterChangeEvery   = 100 * time.Millisecond
	namespaceChangeEvery = time.Second
	clusterChangeBurst   = maxPerCluster
	namespaceChangeBurst = maxPerNamespace
	// reportDelayAfter is how long a write waits before the status says why.
	reportDelayAfter = 2 * time.Second
	// writeFor is how long the writes of one plan may take. The next plan then lets rollbacks go first.
	writeFor = 500 * time.Millisecond
)

// ErrConflict means that the federation has a newer version of an object than the catalog shows.
var ErrConflict = errors.New("the object has changed")

// storeState is what the writer remembers between plans.
type storeState struct {
	limit  *kube.WriteLimiter
	delays map[catalog.ObjectKey]delay
	// replaced holds the spec that the last rate-limited write of an object replaced.
	replaced map[catalog.ObjectKey][]byte
	// orphans are the versions that stay, because they disappeared with their CRD.
	orphans map[catalog.ObjectKey]catalog.ObjectVersion
}

// delay says why and since when a write waits.
type delay struct {
	reason string
	since  time.Time
}

func newStoreState() storeState {
	return storeState{
		limit:    kube.NewWriteLimiter(clusterChangeEvery, clusterChangeBurst, namespaceChangeEvery, namespaceChangeBurst),
		replaced: map[catalog.ObjectKey][]byte{}, orphans: map[catalog.ObjectKey]catalog.ObjectVersion{},
	}
}

// delayed says why a write has been waiting for a while, or returns "".
func (s *storeState) delayed(key catalog.ObjectKey) string {
	if d, ok := s.delays[key]; ok && time.Since(d.since) >= reportDelayAfter {
		return d.reason
	}
	return ""
}

// isRollback reports whether a write is exempt from the rate limit. A user cannot repeat such
// writes without limited ones in between.
func (s *storeState) isRollback(w write) bool {
	return w.spec == nil || w.withdraws || bytes.Equal(w.spec, s.replaced[w.key])
}

// store executes writes, rollbacks first.
func (s *Syncer) store(ctx context.Context, writes []write) {
	var rollbacks, others []write
	for _, w := range writes {
		if s.state.isRollback(w) {
			rollbacks = append(rollbacks, w)
		} else {
			others = append(others, w)
		}
	}
	start := time.Now()
	delays := map[catalog.ObjectKey]delay{}
	for _, w := range append(rollbacks, others...) {
		if ctx.Err() != nil || !s.Leading() {
			return
		}
		old, waiting := s.state.delays[w.key]
		next := delay{w.blocked, start}
		switch {
		case w.blocked != "":
		case time.Since(start) > writeFor:
			next.reason = "earlier changes are still being written; if this lasts, check that a majority of the region's voters is running"
			s.wakeUp()
		default:
			next.reason = s.execute(ctx, w, old.reason)
		}
		if waiting {
			next.since = old.since
		}
		if next.reason != "" {
			delays[w.key] = next
		}
	}
	s.state.delays = delays
}

// execute makes one write. It returns why the write has to wait, or "". lastReason is not logged again.
func (s *Syncer) execute(ctx context.Context, w write, lastReason string) string {
	rollback := s.state.isRollback(w)
	if !rollback && !s.state.limit.Allows(w.namespace, time.Now()) {
		return fmt.Sprintf("the objects in namespace %s or in the cluster change too often; a namespace can make one change every %s, after a burst of %d", w.namespace, namespaceChangeEvery, namespaceChangeBurst)
	}
	limited, cancel := context.WithTimeout(ctx, kube.WriteTimeout)
	defer cancel()
	done, err := s.put(limited, w)
	switch {
	case ctx.Err() != nil:
	case errors.Is(err, ErrConflict): // normally the catalog is about to change
		return "this replica has not received the latest stored version yet"
	case err != nil:
		reason := "it could not be stored: " + err.Error()
		if reason != lastReason {
			s.Log.Warn("could not submit an object to the federation; retrying", "object", w.key, "deleted", w.spec == nil, "error", err)
		}
		return reason
	case done:
		delete(s.state.replaced, w.key)
		if !rollback {
			s.state.limit.Take(w.namespace, time.Now())
			if w.old.exists() {
				s.state.replaced[w.key] = w.old.Spec
			}
		}
		s.Log.Info("submitted an object to the federation", "object", w.key, "deleted", w.spec == nil)
		s.wakeUp()
	}
	return ""
}

// put returns false if it has not written anything.
func (s *Syncer) put(ctx context.Context, w write) (bool, error) {
	if w.spec == nil && w.kind.survivesCRD {
		if orphan, err := s.isOrphan(ctx, w); orphan || err != nil {
			return false, err
		}
	}
	var seen catalog.ObjectVersion
	if w.old != nil {
		seen = w.old.Version
	}
	err := s.Federation.PutObject(ctx, w.key, w.spec, seen)
	s.metrics.countWrite(w.kind, err)
	return err == nil, err
}

// isOrphan reports whether an object disappeared because its CRD was deleted. The API server
// deletes the objects one by one, so only the CRD itself tells that apart from a user's deletion.
func (s *Syncer) isOrphan(ctx context.Context, w write) (bool, error) {
	if s.state.orphans[w.key] == w.old.Version {
		return true, nil
	}
	definitions := schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}
	crd, err := s.API.Resource(definitions).Get(ctx, w.kind.Plural+"."+w.kind.Group(), metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return false, fmt.Errorf("check whether the CRD was deleted: %w", err)
	}
	var object traffic.FromCluster[json.RawMessage]
	_ = json.Unmarshal(w.old.Spec, &object) // without a creation time it counts as older than the CRD
	if err == nil && crd.GetDeletionTimestamp() == nil && !crd.GetCreationTimestamp().After(object.CreatedAt) {
		return false, nil
	}
	s.state.orphans[w.key] = w.old.Version
	s.Log.Warn("a policy stays in effect, because it was deleted together with its CRD", "object", w.key,
		"action", "to lift it, install the CRD, create the object again, wait until it is accepted, and delete it")
	return true, nil
}

// forget drops what is remembered of objects that are no longer stored.
func (s *storeState) forget(all map[catalog.ObjectKey]*stored) {
	maps.DeleteFunc(s.replaced, func(key catalog.ObjectKey, _ []byte) bool { return !all[key].exists() })
	maps.DeleteFunc(s.orphans, func(key catalog.ObjectKey, _ catalog.ObjectVersion) bool { return !all[key].exists() })
}
