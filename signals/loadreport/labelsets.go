package loadreport

import "time"

const (
	labelSetLifetime = 10 * time.Minute
	other            = "other"
)

// labelLimits bound the label sets that name a caller, and all label sets. Each is bounded for one identity too.
type labelLimits struct{ named, namedPerOwner, all, allPerOwner int }

// labelSets holds the totals of a metric under a bounded number of label sets. Its user locks it.
type labelSets[K comparable, V any] struct {
	limits labelLimits
	// labelsOf returns the label set of a key, the same without the caller, and the set for all the rest.
	labelsOf func(K) (named, unnamed, rest K)

	all map[K]*labelSet[V]
	// perOwner counts the sets that were created for each identity, by whether they name the caller.
	perOwner, unnamedPerOwner map[string]int
	swept                     time.Time
}

type labelSet[V any] struct {
	value   V
	updated time.Time
	owner   string
	// countedIn is the map that counts the set for its owner.
	countedIn map[string]int
}

func newLabelSets[K comparable, V any](limits labelLimits, labelsOf func(K) (named, unnamed, rest K)) labelSets[K, V] {
	return labelSets[K, V]{
		limits:          limits,
		labelsOf:        labelsOf,
		all:             map[K]*labelSet[V]{},
		perOwner:        map[string]int{},
		unnamedPerOwner: map[string]int{},
	}
}

// of returns the total to which an identity's counts of a key belong.
func (l *labelSets[K, V]) of(k K, owner string, now time.Time) *V {
	named, unnamed, rest := l.labelsOf(k)
	set := l.all[named]
	if set == nil && len(l.all) < l.limits.named && l.perOwner[owner] < l.limits.namedPerOwner {
		set = l.find(named, owner, l.perOwner, true)
	}
	if set == nil {
		room := len(l.all) < l.limits.all && l.perOwner[owner]+l.unnamedPerOwner[owner] < l.limits.allPerOwner
		set = l.find(unnamed, owner, l.unnamedPerOwner, room)
	}
	if set == nil {
		set = l.find(rest, other, l.unnamedPerOwner, true)
	}
	set.updated = now
	return &set.value
}

func (l *labelSets[K, V]) find(k K, owner string, countedIn map[string]int, mayCreate bool) *labelSet[V] {
	set := l.all[k]
	if set == nil && mayCreate {
		set = &labelSet[V]{owner: owner, countedIn: countedIn}
		l.all[k] = set
		countedIn[owner]++
	}
	return set
}

func (l *labelSets[K, V]) sweep(now time.Time) {
	if now.Sub(l.swept) < time.Minute {
		return
	}
	l.swept = now
	for k, set := range l.all {
		if now.Sub(set.updated) <= labelSetLifetime {
			continue
		}
		delete(l.all, k)
		set.countedIn[set.owner]--
		if set.countedIn[set.owner] == 0 {
			delete(set.countedIn, set.owner)
		}
	}
}
