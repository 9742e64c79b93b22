package xdsserver

import (
	"sync"
	"sync/atomic"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// cache holds the resources that at least one client watches.
type cache struct {
	view *ir.View
	// updating is locked while the view may have only a part of a change; see [follower.update].
	updating sync.RWMutex

	mu      sync.Mutex
	entries map[key]*entry
	byTopic map[ir.Topic]map[*entry]bool
}

type key struct {
	kind translate.Kind
	name string
	// builder is nil if there are no such resources.
	builder translate.Builder
}

// entry holds the resources of one name, for all clients with the same builder.
type entry struct {
	key
	cache    *cache
	topics   []ir.Topic      // guarded by cache.mu
	watchers map[*inbox]bool // guarded by cache.mu
	fresh    atomic.Bool
	// standby is the last result of [entry.withStandbyRoutes].
	standby atomic.Pointer[standbyListener]

	mu        sync.Mutex
	memo      translate.Memo
	followed  []ir.Topic // by the latest build; see [translate.Memo.Follow]
	resources []*translate.Resource
}

// maxBuilds limits how often one call of [entry.get] builds resources that keep changing.
const maxBuilds = 3

// get builds the resources if they are stale. A change during the build makes them stale again, and wakes the
// watchers again. Such a build may have read one part of the change without another, so it is repeated.
//
// The entry is marked fresh before the build. Marking it afterwards would erase an invalidation that arrived meanwhile, and
// clients would keep the old resources. The first wait keeps a build from starting on a half-updated view. The second lets
// an update that overlapped the build invalidate the entry before the loop tests it.
func (e *entry) get() []*translate.Resource {
	e.mu.Lock()
	defer e.mu.Unlock()
	for builds := 0; builds < maxBuilds && e.builder != nil && !e.fresh.Load(); builds++ {
		e.cache.awaitUpdate()
		e.fresh.Store(true)
		e.followed = e.followed[:0]
		e.resources = e.builder.Build(e.cache.view, &e.memo)
		if len(e.followed) > 0 {
			e.cache.setTopics(e, append(e.builder.Topics(), e.followed...))
		}
		e.cache.awaitUpdate()
	}
	return e.resources
}

// awaitUpdate waits for the end of the current update of the view. An update never waits for a build.
func (c *cache) awaitUpdate() {
	c.updating.RLock()
	defer c.updating.RUnlock()
}

// follow adds topics during a build.
func (e *entry) follow(topics ...ir.Topic) {
	e.followed = append(e.followed, topics...)
	e.cache.mu.Lock()
	defer e.cache.mu.Unlock()
	if len(e.watchers) > 0 {
		e.cache.index(e, topics)
	}
}

// setTopics drops the topics that only earlier builds have followed.
func (c *cache) setTopics(e *entry, topics []ir.Topic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(e.watchers) > 0 {
		c.unindex(e)
		c.index(e, topics)
	}
}

// index adds topics to an entry. The caller holds the mutex.
func (c *cache) index(e *entry, topics []ir.Topic) {
	for _, t := range topics {
		if c.byTopic[t] == nil {
			c.byTopic[t] = map[*entry]bool{}
		}
		if !c.byTopic[t][e] {
			c.byTopic[t][e] = true
			e.topics = append(e.topics, t)
		}
	}
}

// unindex removes all topics of an entry. The caller holds the mutex.
func (c *cache) unindex(e *entry) {
	for _, t := range e.topics {
		delete(c.byTopic[t], e)
		if len(c.byTopic[t]) == 0 {
			delete(c.byTopic, t)
		}
	}
	e.topics = nil
}

func newCache(v *ir.View) *cache {
	return &cache{view: v, entries: map[key]*entry{}, byTopic: map[ir.Topic]map[*entry]bool{}}
}

// watch tells the inbox whenever the name's entry is stale, until unwatch.
func (c *cache) watch(k translate.Kind, name string, b translate.Builder, to *inbox) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := key{k, name, b}
	e := c.entries[id]
	if e == nil {
		e = &entry{key: id, cache: c, watchers: map[*inbox]bool{}}
		e.memo.Subscribe = e.follow
		c.entries[id] = e
		if b != nil {
			c.index(e, b.Topics())
		}
	}
	e.watchers[to] = true
	return e
}

func (c *cache) unwatch(e *entry, to *inbox) {
	c.mu.Lock()
	defer c.mu.Unlock()
	to.forget(e.kind, e.name)
	if delete(e.watchers, to); len(e.watchers) > 0 {
		return
	}
	delete(c.entries, e.key)
	c.unindex(e)
}

// invalidate marks what depends on the topics.
func (c *cache) invalidate(topics map[ir.Topic]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	woken := map[*inbox]bool{}
	for t := range topics {
		for e := range c.byTopic[t] {
			e.fresh.Store(false)
			for to := range e.watchers {
				to.note(e.kind, e.name)
				woken[to] = true
			}
		}
	}
	for to := range woken { // last, so that one change is one response of each kind
		to.wake()
	}
}

// inbox collects the names that have changed for one client. It never holds more names than the
// client watches, however slow the client is.
type inbox struct {
	ready chan struct{}
	mu    sync.Mutex
	names [translate.Kinds]map[string]bool
}

func newInbox() *inbox { return &inbox{ready: make(chan struct{}, 1)} }

func (in *inbox) note(k translate.Kind, name string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.names[k] == nil {
		in.names[k] = map[string]bool{}
	}
	in.names[k][name] = true
}

func (in *inbox) forget(k translate.Kind, name string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.names[k], name)
}

func (in *inbox) wake() {
	wait.Wake(in.ready)
}

func (in *inbox) take(k translate.Kind) map[string]bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	names := in.names[k]
	in.names[k] = nil
	return names
}
