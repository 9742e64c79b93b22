//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
)

const (
	// callInterval is how often the plain client calls each name.
	callInterval = 100 * time.Millisecond
	// An import is written after the Service's own EndpointSlice, and kube-proxy applies changes at most once a second. So
	// the clusterset name may still fail for proxyLag after the own name has failed, or has found the replacement of a lost pod.
	// It may fail for callSkew before, because the two calls of a pair do not reach a pod at the same moment.
	proxyLag, callSkew = 2 * time.Second, 500 * time.Millisecond
	// A node limits the rate at which it refuses the connections to a Service without endpoints. It drops the others, which the
	// caller's kernel repeats after synRetry. Such a call may succeed in the end, but the name did not work when it began.
	synRetry = time.Second
)

// capacity says whether a change leaves the cluster with fewer ready pods than it is meant to have.
type capacity bool

const (
	keepsCapacity capacity = true
	losesCapacity capacity = false
)

// outcome is the result of one call, with one lookup and one connection.
type outcome struct {
	pod  string // that has answered
	err  error
	took time.Duration
}

// callPair is a call of a Service's own name, and a simultaneous one of its clusterset name.
type callPair struct {
	at              time.Time
	service         string
	own, clusterset outcome
	abroad          bool // a pod of another cluster has answered the clusterset name
	ended           bool
}

// plainCalls are the calls of a cluster's caller.
type plainCalls struct {
	mu    sync.Mutex
	pairs []*callPair // in the order in which they have begun
}

// startPlainCalls calls the services until the test ends. The names of the cluster's own pods begin with local.
func startPlainCalls(t *testing.T, from *cluster, namespace, local string, services ...string) *plainCalls {
	c := &plainCalls{}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	fetch := func(service, zone string) (o outcome) {
		began := time.Now()
		o.pod, o.err = from.fetch(context.Background(), "http://"+service+"."+namespace+".svc."+zone+".")
		o.took = time.Since(began)
		return o
	}
	call := func(pair *callPair) {
		var own sync.WaitGroup
		own.Go(func() { pair.own = fetch(pair.service, "cluster.local") })
		pair.clusterset = fetch(pair.service, zone)
		own.Wait()
		pair.abroad = pair.clusterset.err == nil && !strings.HasPrefix(pair.clusterset.pod, local)
		c.mu.Lock()
		defer c.mu.Unlock()
		pair.ended = true
	}
	running.Go(func() {
		for wait.For(t.Context(), callInterval) {
			for _, service := range services {
				pair := &callPair{at: time.Now(), service: service}
				c.mu.Lock()
				c.pairs = append(c.pairs, pair)
				c.mu.Unlock()
				running.Go(func() { call(pair) })
			}
		}
	})
	return c
}

// ended returns the calls that precede the oldest one in progress, so that no call is overlooked while it hangs.
func (c *plainCalls) ended() (pairs []callPair) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 0; i < len(c.pairs) && c.pairs[i].ended; i++ {
		pairs = append(pairs, *c.pairs[i])
	}
	return pairs
}

// take returns the calls that have ended, and forgets them.
func (c *plainCalls) take() []callPair {
	pairs := c.ended()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pairs = c.pairs[len(pairs):]
	return pairs
}

// madeFor returns an error until the calls since a time span a period.
func (c *plainCalls) madeFor(since time.Time, period time.Duration) error {
	if pairs := c.ended(); len(pairs) == 0 || pairs[len(pairs)-1].at.Sub(since) < period {
		return errors.New("too few calls were made")
	}
	return nil
}

// answeredBy returns an error unless a pod has answered all of the latest calls, which span a period that begins after since.
func (c *plainCalls) answeredBy(pod string, since time.Time, period time.Duration) error {
	if err := c.madeFor(since, period); err != nil {
		return err
	}
	pairs := c.ended()
	from := pairs[len(pairs)-1].at.Add(-period)
	for _, p := range pairs {
		if p.at.After(from) && (p.own.pod != pod || p.clusterset.pod != pod) {
			return fmt.Errorf("%s: the own name gave %v, and the clusterset name %v", p.service, p.own, p.clusterset)
		}
	}
	return nil
}

// callsVerdict is the judgement of the calls during one change.
type callsVerdict struct {
	summary  string
	problems []string
}

// judge finds the calls that only the clusterset name has lost, and those that have left the region without need.
func judge(pairs []callPair, began time.Time, c capacity) (v callsVerdict) {
	ownFailures := slices.DeleteFunc(slices.Clone(pairs), func(p callPair) bool {
		return p.own.err == nil && (c == keepsCapacity || p.own.took < synRetry)
	})
	excuses := ownFailures
	if c == losesCapacity {
		excuses = slices.Concat(ownFailures, firstCallsOfNewPods(pairs))
	}
	var lost, abroad []callPair
	for _, p := range pairs {
		excused := slices.ContainsFunc(excuses, func(f callPair) bool {
			return f.service == p.service && f.at.After(p.at.Add(-proxyLag)) && f.at.Before(p.at.Add(callSkew))
		})
		if p.clusterset.err != nil && !excused {
			lost = append(lost, p)
		}
		if p.abroad {
			abroad = append(abroad, p)
		}
	}
	v.summary = fmt.Sprintf("of %d pairs of calls, %d failed under the own name, %d only under the clusterset name, and %d went abroad",
		len(pairs), len(ownFailures), len(lost), len(abroad))
	span := func(calls []callPair) string {
		return fmt.Sprintf("from %.1f s to %.1f s (%s)", calls[0].at.Sub(began).Seconds(), calls[len(calls)-1].at.Sub(began).Seconds(),
			calls[0].at.UTC().Format("15:04:05.0"))
	}
	if len(lost) > 0 {
		v.problems = append(v.problems, fmt.Sprintf("%d calls failed only under the clusterset name, %s; the first: %v",
			len(lost), span(lost), lost[0].clusterset.err))
		if len(ownFailures) > 0 {
			v.problems = append(v.problems, fmt.Sprintf("the own name failed %s; the first: %v", span(ownFailures), ownFailures[0].own.err))
		}
	}
	if len(abroad) > 0 && c == keepsCapacity {
		v.problems = append(v.problems, fmt.Sprintf("%d calls left the region although no capacity was lost, %s", len(abroad), span(abroad)))
	}
	return v
}

// firstCallsOfNewPods returns the pairs in which a Service's own name first reached a pod other than its initial one.
func firstCallsOfNewPods(pairs []callPair) (first []callPair) {
	podsOf := map[string][]string{}
	for _, p := range pairs {
		known := podsOf[p.service]
		if p.own.err != nil || slices.Contains(known, p.own.pod) {
			continue
		}
		if len(known) > 0 {
			first = append(first, p)
		}
		podsOf[p.service] = append(known, p.own.pod)
	}
	return first
}

// The own name never fails here. It reaches a new pod from the 31st call on.
func TestPlainClientIsExcusedOnlyForTheLagOfKubeProxy(t *testing.T) {
	for name, tc := range map[string]struct {
		capacity    capacity
		failingFrom int
		failingTo   int
		wantProblem bool
	}{
		"the last pod stops just after its replacement is ready": {losesCapacity, 33, 42, false},
		"the import follows the replacement too late":            {losesCapacity, 33, 55, true},
		"the import drops a pod that still serves":               {losesCapacity, 3, 12, true},
		"a roll has no excuse":                                   {keepsCapacity, 33, 42, true},
	} {
		began := time.Now()
		pairs := make([]callPair, 60)
		for i := range pairs {
			pairs[i] = callPair{at: began.Add(time.Duration(i) * callInterval), own: outcome{pod: fmt.Sprint("pod-", i/30)}}
			if tc.failingFrom <= i && i <= tc.failingTo {
				pairs[i].clusterset.err = errors.New("connection refused")
			}
		}
		if problems := judge(pairs, began, tc.capacity).problems; len(problems) > 0 != tc.wantProblem {
			t.Errorf("%s: got the problems %q, want any: %t", name, problems, tc.wantProblem)
		}
	}
}
