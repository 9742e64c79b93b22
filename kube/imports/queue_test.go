package imports

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
)

// The values for the second argument of queue.retry.
const (
	afterOutage    = true
	afterRejection = false
)

func named(n string) catalog.ServiceName {
	return catalog.ServiceName{Namespace: "shop", Name: n}
}

type queued struct {
	Name    string
	Urgency Urgency
}

// takeAll removes all ready services from the queue, and returns them in order.
func takeAll(q *queue) (out []queued) {
	for {
		name, urgency, _, ok := q.take()
		if !ok {
			return out
		}
		out = append(out, queued{name.Name, urgency})
		q.finish(name, time.Time{})
	}
}

// A newly added service is unplanned, and comes first because its urgency is unknown. The order after that is Dead (no listed endpoint
// works), Flipped (a ready endpoint must be removed, or the import is new), and Rest (all other work).
func TestQueueOrdersUnplannedFirstThenByUrgency(t *testing.T) {
	q := newQueue()
	for _, n := range []string{"a", "b", "c", "d"} {
		q.add(named(n))
	}
	for _, u := range []Urgency{Rest, Dead, Flipped} { // the urgencies of a, b and c
		name, _, _, _ := q.take()
		q.requeue(name, u)
	}
	if got := q.depth(); got != [3]int{1, 1, 1} { // depth does not count d, which is still unplanned
		t.Errorf("expected one of each urgency, found %v", got)
	}
	if q.hasMoreUrgent(Dead) || !q.hasMoreUrgent(Flipped) || !q.hasMoreUrgent(Rest) {
		t.Error("expected a dead service to outrank all others and nothing else to outrank it")
	}
	if q.unplannedCount != 1 {
		t.Errorf("expected one unplanned service, found %d", q.unplannedCount)
	}
	want := []queued{
		{Name: "d", Urgency: unplanned},
		{Name: "b", Urgency: Dead},
		{Name: "c", Urgency: Flipped},
		{Name: "a", Urgency: Rest},
	}
	if diff := cmp.Diff(want, takeAll(q)); diff != "" {
		t.Errorf("order (-want +got):\n%s", diff)
	}
	if q.hasMoreUrgent(Rest) || q.depth() != [3]int{} {
		t.Errorf("once it is empty: expected nothing to outrank anything, found %v", q.depth())
	}
}

// A service changes (add) while a worker has it. No second worker may take it meanwhile. Once the first has finished, the service is
// queued again as unplanned, which means that its urgency is not known yet.
func TestQueueRepeatsServiceChangedDuringProcessing(t *testing.T) {
	q := newQueue()
	q.add(named("a"))
	name, _, _, _ := q.take()
	q.add(name)
	if _, _, _, ok := q.take(); ok {
		t.Fatal("expected it not to be handed out twice")
	}
	q.finish(name, time.Time{}) // the zero time asks for no further plan, so only the change queues the service again
	if diff := cmp.Diff([]queued{{Name: "a", Urgency: unplanned}}, takeAll(q)); diff != "" {
		t.Errorf("ready services (-want +got):\n%s", diff)
	}
}

// A service that has not been planned yet may turn out to be urgent. It therefore interrupts work of the lowest urgency (Rest),
// but no other work.
func TestQueueDefersLowUrgencyUntilAllArePlanned(t *testing.T) {
	q := newQueue()
	q.add(named("a"))
	if q.hasMoreUrgent(Dead) || q.hasMoreUrgent(Flipped) || !q.hasMoreUrgent(Rest) {
		t.Error("expected an unplanned service to outrank only the urgency Rest")
	}
	takeAll(q)
	if q.hasMoreUrgent(Rest) {
		t.Error("expected nothing to outrank anything in an empty queue")
	}
}

// After the API server rejected a write, a change of the service (add) ends the backoff, because the next write may differ.
func TestQueueEndsBackoffOfRejectedWriteOnChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		q.add(named("a"))
		name, _, _ := q.next(context.Background())
		q.retry(name, afterRejection)
		// No service is ready (ok) for about firstRetry. The bound of half that time allows for the jitter.
		if _, _, pause, ok := q.take(); ok || pause < firstRetry/2 {
			t.Errorf("unchanged: expected it to wait, found %v, %v", ok, pause)
		}
		q.add(name) // a changed service is "unplanned" until a new plan sets its urgency
		if diff := cmp.Diff([]queued{{Name: "a", Urgency: unplanned}}, takeAll(q)); diff != "" {
			t.Errorf("changed while it waits (-want +got):\n%s", diff)
		}
		q.add(name)
		name, _, _ = q.next(context.Background())
		q.add(name)
		q.retry(name, afterRejection)
		if diff := cmp.Diff([]queued{{Name: "a", Urgency: unplanned}}, takeAll(q)); diff != "" {
			t.Errorf("changed before it was refused (-want +got):\n%s", diff)
		}
	})
}

// While the API server is down, a change of the service (add) does not end its growing backoff. Only retryAll does. The service is
// then "unplanned": its urgency is unknown until it has been planned again.
func TestQueueKeepsOutageBackoffDespiteChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		q.add(named("a"))
		last := time.Duration(0)
		for try := range 12 {
			name, _, ok := q.next(context.Background())
			if !ok {
				t.Fatal("expected the service")
			}
			if times := q.retry(name, afterOutage); times != try+1 {
				t.Errorf("expected failure %d, found %d", try+1, times)
			}
			q.add(name)
			_, _, pause, ok := q.take() // ok is false during the backoff, and pause is the time that remains
			if ok {
				t.Errorf("failure %d: the change has ended the backoff", try+1)
			}
			// The jitter adds up to a quarter.
			if pause > lastRetry*5/4 {
				t.Errorf("failure %d: expected a pause of at most %v, found %v", try+1, lastRetry*5/4, pause)
			}
			// The first eight pauses are far below lastRetry, so each exceeds the one before.
			if try < 8 && pause < last {
				t.Errorf("failure %d: expected a longer pause than %v, found %v", try+1, last, pause)
			}
			last = pause
			time.Sleep(pause)
		}
		name, _, _ := q.next(context.Background())
		q.retry(name, afterOutage)
		q.retryAll()
		if diff := cmp.Diff([]queued{{Name: "a", Urgency: unplanned}}, takeAll(q)); diff != "" {
			t.Errorf("once the API server is back (-want +got):\n%s", diff)
		}
	})
}

func TestQueueEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		begun := time.Now()
		if _, _, ok := q.next(ctx); ok || time.Since(begun) != time.Minute {
			t.Errorf("expected nothing after a minute, found %v after %v", ok, time.Since(begun))
		}
	})
}
