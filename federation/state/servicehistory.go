package state

import (
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
)

// Applied services are endpoint sets, which have no versions. Their history is kept beside that of the objects, and never leaves
// the region. It has the current version too, but without a spec: a set is copied only when it is replaced or deleted.

// KindService is the kind of an applied service in the history. The name is CLUSTER/NAMESPACE/NAME, and the spec is a
// [catalog.EndpointSet]. No object can have a kind with a slash, so no other region can add to this history.
const KindService catalog.ObjectKind = "/service"

// maxServiceHistoryBytes keeps the history of a very large service within one frame of a snapshot.
const maxServiceHistoryBytes = maxFrame / 2

func serviceKey(key catalog.SetKey) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: KindService, Name: key.Cluster + "/" + key.Service.String()}
}

func setKeyOf(key catalog.ObjectKey) catalog.SetKey {
	cluster, name, _ := strings.Cut(key.Name, "/")
	service, _ := catalog.ParseServiceName(name) // no set has an invalid name
	return catalog.SetKey{Cluster: cluster, Service: service}
}

func (s *State) appliedSet(key catalog.ObjectKey) *catalog.EndpointSet {
	if set := s.Set(setKeyOf(key)); set != nil && set.Source == catalog.SourceAPI {
		return set
	}
	return nil
}

// History returns the overwritten versions of an object, oldest first. For an applied service, the current version follows them.
func (s *State) History(key catalog.ObjectKey) []Overwritten {
	versions := slices.Clone(s.history[key])
	if key.Kind != KindService {
		return versions
	}
	if set := s.appliedSet(key); set != nil {
		if len(versions) == 0 { // it was applied before the region kept a history, so its author is unknown
			first := catalog.ObjectVersion{Generation: 1, HLC: set.CreatedAt.UnixNano(), Region: s.about.Region}
			versions = []Overwritten{{Object: catalog.Object{ObjectKey: key, Version: first}, At: set.CreatedAt}}
		}
		versions[len(versions)-1].Object.Spec = encodeValue(set)
	}
	return versions
}

// ServicesChangedSince returns the applied services that an operator has written or deleted in this region at or after a time.
// It lacks the changes that were made while a replica did not support the history; see [PutSets.History].
func (s *State) ServicesChangedSince(since time.Time) map[catalog.SetKey]bool {
	changed := map[catalog.SetKey]bool{}
	counts := func(v Overwritten) bool {
		return !v.At.Before(since) && v.Object.Actor != "" && v.Object.IsFromOperator()
	}
	for key, versions := range s.history {
		if key.Kind == KindService && slices.ContainsFunc(versions, counts) {
			changed[setKeyOf(key)] = true
		}
	}
	return changed
}

// recordService adds a write or a deletion of an applied service to its history.
func (c *change) recordService(set catalog.SetKey, deleted bool) {
	if _, changes := c.writes[setKey(set)]; !changes {
		return
	}
	key := serviceKey(set)
	versions := c.History(key)
	next := catalog.ObjectVersion{Generation: 1, HLC: c.meta.Time.UnixNano(), Region: c.about.Region}
	if len(versions) > 0 {
		next.Generation += versions[len(versions)-1].Object.Version.Generation
	}
	versions = append(versions, Overwritten{
		Object: catalog.Object{ObjectKey: key, Version: next, Deleted: deleted, Actor: c.meta.Actor},
		At:     c.meta.Time,
	})
	size := 0
	for i, v := range slices.Backward(versions) {
		if size += len(v.Object.Spec); size > maxServiceHistoryBytes || len(versions)-1-i > historyLimit {
			versions = slices.Delete(versions, 0, i+1)
			break
		}
	}
	c.onCommit(func() { c.history[key] = versions })
}

// expireServices forgets the services that were deleted more than [catalog.TombstoneLifetime] ago.
func (c *change) expireServices() {
	for key, versions := range c.history {
		if key.Kind == KindService && c.meta.Time.Sub(versions[len(versions)-1].At) > catalog.TombstoneLifetime && c.appliedSet(key) == nil {
			delete(c.history, key)
		}
	}
}
