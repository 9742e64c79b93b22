package kube

import (
	"fmt"
	"testing"
	"time"
)

func TestOneNamespaceCannotUseUpTheBudgetOfOthers(t *testing.T) {
	a := NewWriteLimiter(time.Second, 1000, 10*time.Second, 5)
	now := time.Now()
	take := func(namespace string) (n int) {
		for a.Allows(namespace, now) {
			a.Take(namespace, now)
			n++
		}
		return n
	}
	if n := take("greedy"); n != 5 {
		t.Errorf("expected a burst of 5, found %d", n)
	}
	if n := take("modest"); n != 5 {
		t.Errorf("expected another namespace to have its own burst, found %d", n)
	}
	now = now.Add(30 * time.Second)
	if n := take("greedy"); n != 3 {
		t.Errorf("expected one in ten seconds, found %d in thirty", n)
	}
	for i := range 500 {
		take(fmt.Sprintf("many-%d", i))
	}
	if n := take("last"); n != 0 {
		t.Errorf("expected all together to be bounded, found %d more", n)
	}
	now = now.Add(time.Hour)
	take("last")
	if n := len(a.of); n != 1 {
		t.Errorf("expected nothing to be remembered of namespaces that have all of theirs, found %d", n)
	}
}
