package compile

import (
	"maps"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
)

// This file makes the compiler incremental. The work is divided into tasks. A task records each topic that it reads,
// and runs again when one of them has changed. It reads only inputs and the results of earlier steps, so one pass
// over the steps brings everything up to date.

// step is a kind of task.
type step int

const (
	resolveEdgePolicy step = iota
	judgeListeners
	planRoute
	admitRoutes
	installRoute
	secureBackend
	assembleGateway
	writeStatus
	numSteps
)

type task struct {
	step step
	key  Key
}

// aspect is the part of an object that a task depends on.
type aspect int

const (
	// itself is the object as it was set.
	itself aspect = iota
	// attached are the objects that name it as their parent or target.
	attached
	// result is what a task has made of it. That of a Secret is whether it has a valid key pair, and that of a
	// backend is which Gateways use it.
	result
)

type topic struct {
	aspect aspect
	key    Key
}

// reader reads on behalf of one task.
type reader struct {
	*Source
	task task
}

// mark makes a task run in the next pass.
func (s *Source) mark(step step, key Key) { s.stale[step].add(key) }

// touch marks the tasks that have read a topic.
func (s *Source) touch(aspect aspect, key Key) {
	for t := range s.readers[topic{aspect, key}] {
		s.mark(t.step, t.key)
	}
}

// pass runs the marked tasks.
func (s *Source) pass() {
	run := [numSteps]func(reader, Key){
		resolveEdgePolicy: reader.resolveEdgePolicy,
		judgeListeners:    reader.judgeListeners,
		planRoute:         reader.planRoute,
		admitRoutes:       reader.admitRoutes,
		installRoute:      reader.installRoute,
		secureBackend:     reader.secureBackend,
		assembleGateway:   reader.assembleGateway,
		writeStatus:       reader.writeStatus,
	}
	for step := range numSteps {
		for key := range s.stale[step].take() {
			t := task{step, key}
			for _, read := range s.reads[t] {
				s.linkReader(read, t, false)
			}
			delete(s.reads, t)
			run[step](reader{s, t}, key)
		}
	}
	s.updateSecrets()
}

func (s *Source) linkReader(read topic, t task, present bool) {
	s.readers.link(read, t, present)
	if read.key.Kind == traffic.Secret {
		s.staleSecrets.add(read.key.Name)
	}
}

func (s *Source) isRead(key Key) bool {
	return len(s.readers[topic{itself, key}])+len(s.readers[topic{result, key}]) > 0
}

// updateSecrets keeps the list of the Secrets that any task has asked for.
func (s *Source) updateSecrets() {
	for name := range s.staleSecrets.take() {
		wanted := s.isRead(Key{traffic.Secret, name})
		if wanted != s.wantedSecrets.has(name) {
			s.wantedSecrets.link(name, wanted)
			s.notify(func(*StatusWatcher) {}) // only wakes them
		}
	}
}

func (r reader) dependOn(aspect aspect, key Key) {
	read := topic{aspect, key}
	if !r.readers[read].has(r.task) {
		r.reads[r.task] = append(r.reads[r.task], read)
		r.linkReader(read, r.task, true)
	}
}

// read returns the value of an input, or nil.
func read[T any](r reader, key Key) *T {
	r.dependOn(itself, key)
	return valueOf[T](r.objects[key])
}

// attachedTo returns the objects of a kind that name a parent or a target, the oldest first.
func (r reader) attachedTo(target Key, kind traffic.Kind) []*object {
	r.dependOn(attached, target)
	var all []*object
	for o := range maps.Keys(r.attachments[target]) {
		if o.key.Kind == kind {
			all = append(all, o)
		}
	}
	slices.SortFunc(all, byAge)
	return all
}
