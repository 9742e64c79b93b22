package zonerecords

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/wait"
)

// Table follows the records of the zone in a catalog.
type Table struct {
	// Zone is empty if the replica has none.
	Zone    string
	Catalog *catalog.Catalog

	refreshing sync.Mutex
	current    atomic.Pointer[contents]
}

// contents are never changed.
type contents struct {
	records publiczone.Records
	// refused says why DNSRecords are not served, and aliases has the name that each served alias has. Both are by object.
	refused, aliases map[string]string
	// hasChallenges is true if the records depend on who holds a host name. expires is when the next challenge does.
	hasChallenges bool
	expires       time.Time
}

// Records returns the current ones. The caller must not change them.
func (t *Table) Records() publiczone.Records {
	if c := t.current.Load(); c != nil {
		return c.records
	}
	return nil
}

// Refresh reads the catalog. A server calls it before its first answer, because a missing CAA record allows every authority.
func (t *Table) Refresh() {
	t.refreshing.Lock()
	defer t.refreshing.Unlock()
	t.current.Store(t.read(time.Now()))
}

func (t *Table) read(now time.Time) *contents {
	c := &contents{records: publiczone.Records{}, refused: map[string]string{}, aliases: map[string]string{}}
	objects := slices.DeleteFunc(t.Catalog.Objects(staticKind, challengesKind), func(o *catalog.Object) bool { return o.Deleted })
	slices.SortFunc(objects, func(a, b *catalog.Object) int { return strings.Compare(a.Name, b.Name) })
	for _, o := range objects {
		if o.Kind != staticKind {
			continue
		}
		if err := t.addStatic(c, o); err != nil {
			c.refused[o.Name] = err.Error()
		}
	}
	for _, o := range objects {
		if o.Kind == challengesKind {
			t.addChallenges(c, o, now)
		}
	}
	return c
}

func (t *Table) addStatic(c *contents, o *catalog.Object) error {
	var s Static
	decoder := json.NewDecoder(bytes.NewReader(o.Spec))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&s); err != nil {
		return fmt.Errorf("this release cannot read it: %w", err)
	}
	if errs := s.validate(); len(errs) > 0 {
		return errs[0]
	}
	relative, inZone := publiczone.Relative(publiczone.Canonical(s.Name), t.Zone)
	switch present := c.records.At(relative); {
	case !inZone:
		return fmt.Errorf("%s is not in the zone %s", s.Name, t.Zone)
	case s.CNAME != "" && relative == "":
		return errors.New("the zone itself cannot be an alias")
	case publiczone.IsAlias(present) || s.CNAME != "" && len(present) > 0:
		return fmt.Errorf("another DNSRecord has the name %s too, and an alias cannot have other records", s.Name)
	case s.CNAME != "":
		c.aliases[o.Name] = relative
	}
	for _, r := range s.records() {
		c.records.Add(relative, r)
	}
	return nil
}

// addChallenges ignores an object that another region than that of the key's cluster has written.
func (t *Table) addChallenges(c *contents, o *catalog.Object, now time.Time) {
	key := ParseKeyName(o.Name)
	if t.Catalog.Conditions().ClusterRegion[key.Cluster] != o.Version.Region {
		return
	}
	for _, challenge := range ReadChallenges(o, now) {
		c.hasChallenges = true
		c.expires = wait.Earliest(c.expires, challenge.Expires)
		if MayProve(t.Catalog, key, challenge.Host) == nil && !publiczone.IsAlias(c.records.At(challenge.Name())) {
			c.records.Add(challenge.Name(), publiczone.TXT(challenge.Value))
		}
	}
}

// Feature keeps the table current, and reports the DNSRecords that are not served.
func (t *Table) Feature() feature.Feature {
	if t.Zone == "" {
		return feature.Feature{Snapshot: func() feature.Snapshot { return withoutZone{} }}
	}
	return feature.Feature{Run: []func(context.Context) error{t.run}, Snapshot: func() feature.Snapshot { return snapshot{t} }}
}

func (t *Table) run(ctx context.Context) error {
	watch := t.Catalog.Watch()
	defer watch.Close()
	isPublic := func(name catalog.ServiceName) bool { return name.Namespace == publiczone.Namespace }
	expiry := time.NewTimer(0)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-expiry.C:
		case <-watch.Changed():
			ch, c := watch.Take(), t.current.Load()
			if !ch.All && !ch.Conditions && c != nil && !(c.hasChallenges && slices.ContainsFunc(ch.Services, isPublic)) {
				continue
			}
		}
		t.Refresh()
		if next := t.current.Load().expires; !next.IsZero() {
			expiry.Reset(time.Until(next))
		}
	}
}

// Await returns when the table has a challenge, or when ctx ends.
func (t *Table) Await(ctx context.Context, c Challenge) {
	for t.Zone != "" && !slices.Contains(t.Records().At(c.Name()), publiczone.TXT(c.Value)) && wait.For(ctx, 5*time.Millisecond) {
	}
}
