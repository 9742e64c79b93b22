//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/support/must"
)

// The clients of the application. Each call has a connection of its own, and is never repeated. The frontend pods call http://web,
// and their answer is the cluster whose pod has served them. That of the users also names the cluster of the ingress.
const (
	westFrontend    = "inside us-west"
	centralFrontend = "inside eu-central"
	users           = "outside"
)

const (
	adoptionCallInterval, adoptionCallTimeout = 50 * time.Millisecond, 3 * time.Second
	// steadyCalls is how many calls in a row show where a client's calls go.
	steadyCalls = 40
)

// answers has the different answers of each client, in order.
type answers map[string][]string

func allAtHome() answers {
	return answers{westFrontend: {"us-west"}, centralFrontend: {"eu-central"}, users: {"eu-central via eu-central", "us-west via us-west"}}
}

func allOverflow() answers {
	return answers{westFrontend: {"eu-central"}, centralFrontend: {"eu-central"}, users: {"eu-central via eu-central", "eu-central via us-west"}}
}

func onlyUsersLeave() answers {
	return answers{westFrontend: {"us-west"}, centralFrontend: {"eu-central"}, users: {"eu-central via eu-central"}}
}

func allLeave() answers {
	return answers{westFrontend: {"eu-central"}, centralFrontend: {"eu-central"}, users: {"eu-central via eu-central"}}
}

func allSpread() answers {
	both := []string{"eu-central", "us-west"}
	return answers{
		westFrontend:    both,
		centralFrontend: both,
		users:           {"eu-central via eu-central", "eu-central via us-west", "us-west via eu-central", "us-west via us-west"},
	}
}

// limits say how long after a change the calls of each kind of client may still fail. With zero, none may.
type limits struct{ inside, outside time.Duration }

func (a *adoption) startClients() {
	inside := func(c *cluster) load.Call {
		return func(ctx context.Context) (string, error) { return a.callFrom(ctx, c, "http://web") }
	}
	outside := func(ctx context.Context) (string, error) {
		pod, ingress, err := a.users.call(ctx)
		return a.clusterOf(pod) + " via " + ingress, err
	}
	a.loads = map[string]*load.Load{}
	for name, call := range map[string]load.Call{westFrontend: inside(a.west), centralFrontend: inside(a.central), users: outside} {
		a.loads[name] = load.Start(a.T, adoptionCallInterval, call.Within(adoptionCallTimeout))
	}
}

// callFrom has a cluster's frontend call a URL, and returns the cluster that has answered.
func (a *adoption) callFrom(ctx context.Context, c *cluster, url string) (string, error) {
	pod, err := c.real.Fetch(ctx, a.frontends[c], url)
	return a.clusterOf(pod), err
}

// clusterOf returns the cluster of a pod of web, and any other text as it is.
func (a *adoption) clusterOf(pod string) string {
	switch {
	case slices.Contains(a.centralPods, pod):
		return a.central.name
	case strings.HasPrefix(pod, "web-"):
		return a.west.name
	}
	return pod
}

// awaitAnswers waits until the latest calls of every client have succeeded, with exactly the wanted answers.
func (a *adoption) awaitAnswers(want answers) {
	a.Helper()
	since := time.Now()
	must.OK(a.T, controlplane.Until(a.Context(), 90*time.Second, fmt.Sprint("the answers ", want), func(context.Context) (err error) {
		for name, l := range a.loads {
			got := distinctAnswers(l.Outcomes().Since(since))
			if !slices.Equal(got, want[name]) {
				err = errors.Join(err, fmt.Errorf("%s gets %.300q", name, got))
			}
		}
		return err
	}))
}

// distinctAnswers returns the answers and errors of the latest steadyCalls, or nil if they have not all ended.
func distinctAnswers(all load.Outcomes) []string {
	if len(all) < steadyCalls {
		return nil
	}
	latest, found := all[len(all)-steadyCalls:], map[string]bool{}
	if latest[steadyCalls-1].Began.Sub(latest[0].Began) > steadyCalls*adoptionCallInterval*3/2 {
		return nil // the calls between these hang
	}
	for _, o := range latest {
		if o.Err != nil {
			return []string{o.Err.Error()}
		}
		found[o.Answer] = true
	}
	return slices.Sorted(maps.Keys(found))
}

// measure plays a change while the clients call, and logs how many of their calls have failed, and for how long.
func (a *adoption) measure(change string, l limits, play func()) {
	a.Helper()
	a.startClients()
	began := time.Now()
	play()
	for _, name := range []string{westFrontend, centralFrontend, users} {
		limit := l.inside
		if name == users {
			limit = l.outside
		}
		all := a.loads[name].Stop()
		// Where calls may fail, a dropped packet that the kernel has repeated counts as a failure too.
		failed := slices.DeleteFunc(slices.Clone(all), func(o load.Outcome) bool {
			return o.Err == nil && (limit == 0 || o.Ended.Sub(o.Began) < synRetry)
		})
		if len(failed) == 0 {
			a.Logf("%s, %s: none of %d calls failed", change, name, len(all))
			continue
		}
		slices.SortFunc(failed, func(x, y load.Outcome) int { return x.Began.Compare(y.Began) })
		first, last := failed[0], failed[len(failed)-1]
		recovered := last.Began.Add(adoptionCallInterval)
		a.Logf("%s, %s: %d of %d calls failed, for %.2f s, until %.2f s after the change; first %.200v",
			change, name, len(failed), len(all), recovered.Sub(first.Began).Seconds(), recovered.Sub(began).Seconds(), first)
		if recovered.Sub(began) > limit {
			a.Errorf("%s, %s: want no failure later than %s after the change, but %.200v", change, name, limit, last)
		}
	}
}
