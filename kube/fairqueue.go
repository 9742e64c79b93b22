package kube

// fairQueue orders the work queue of a [StatusWriter]. The objects of one kind in one namespace form a group, and the
// groups take turns, so that a namespace with many objects cannot hold up the other namespaces.
type fairQueue struct {
	turns   []group // the groups that have waiting objects
	waiting map[group][]StatusKey
	length  int
}

type group struct{ kind, namespace string }

func (q *fairQueue) Touch(StatusKey) {}
func (q *fairQueue) Len() int        { return q.length }

func (q *fairQueue) Push(key StatusKey) {
	g := group{key.Kind, key.Namespace}
	if len(q.waiting[g]) == 0 {
		q.turns = append(q.turns, g)
	}
	q.waiting[g] = append(q.waiting[g], key)
	q.length++
}

func (q *fairQueue) Pop() StatusKey {
	g := q.turns[0]
	q.turns = q.turns[1:]
	keys := q.waiting[g]
	delete(q.waiting, g)
	if len(keys) > 1 {
		q.waiting[g] = keys[1:]
		q.turns = append(q.turns, g)
	}
	q.length--
	return keys[0]
}
