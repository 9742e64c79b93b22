//go:build e2e

package changes

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/issuer"
	"github.com/federator/federator/test/support/suite"
)

// referee compares each response with the configurations that were in force while its request ran.
type referee struct {
	mu sync.Mutex
	// history has all configurations so far. Every client has left those before the index oldest.
	history []configuration
	oldest  int
	// switched has the probes that have got the response of the last configuration.
	switched  map[*probe]bool
	responses int
	wrong     map[string]int
}

// call returns a call that sends some probes in turn.
func (r *referee) call(probes []*probe) load.Call {
	turn := 0
	return func(ctx context.Context) (string, error) {
		turn++
		p := probes[turn%len(probes)]
		r.mu.Lock()
		first, last := r.oldest, len(r.history)-1
		r.mu.Unlock()
		r.judge(p, p.send(ctx), first, last)
		return "", nil
	}
}

// judge gets the indexes of the oldest and the newest configuration when the request began.
func (r *referee) judge(p *probe, response string, first, last int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.responses++
	var right []string
	for _, c := range r.history[first:] {
		right = append(right, p.want(c))
	}
	if !slices.Contains(right, response) {
		r.wrong[fmt.Sprintf("after configuration %d, %s: found %.200s, expected one of %v", first, p.name, response, right)]++
	}
	if last == len(r.history)-1 && response == p.want(r.history[last]) {
		r.switched[p] = true
	}
}

// switchTo runs a command that leads to a configuration, and waits until all probes have its responses.
func (r *referee) switchTo(w *world.World, next configuration, probes []*probe, verb, objects string) {
	r.mu.Lock()
	w.Logf("configuration %d, by %s at %s: %+v", len(r.history), verb, time.Now().Format(time.StampMilli), next)
	r.history = append(r.history, next)
	r.mu.Unlock()
	w.Replica("west").CLI(verb, "-f", w.File("objects.yaml", objects)).OK(w)
	r.mu.Lock()
	clear(r.switched)
	r.mu.Unlock()
	w.Await("all clients to switch", func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if i := slices.IndexFunc(probes, func(p *probe) bool { return !r.switched[p] }); i >= 0 {
			return fmt.Errorf("%s lacks the response %s; wrong responses: %v", probes[i].name, probes[i].want(next), r.wrong)
		}
		r.oldest = len(r.history) - 1
		return nil
	})
}

func TestEachResponseIsRightForTheOldConfigurationOrTheNew(t *testing.T) {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("FEDERATOR_SEED=%d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	switches := 8
	if suite.Full.Selected() {
		switches = 60
	}

	w := world.Start(t, world.Region{Name: "west"}, world.Region{Name: "east"})
	backends := w.Machine("west", "backends")
	for name, port := range backendPorts() {
		serveBackend(w, backends, port, name)
	}
	w.Machine("east", "guarded").As("shop/guarded").Serve("shop/guarded", 8080, "guarded", "--mesh")
	f := files{backends: backends.Address(), issuers: map[credential]*issuer.Issuer{}}
	for _, c := range credentials {
		f.issuers[c] = issuer.New(string(c))
	}
	current := configuration{admin: -1, allowed: [2]string{"/a", "/b"}}
	w.Apply(f.fixed() + f.of(current))
	clients := slices.Concat(startClients(w, "west", f), startClients(w, "east", f))
	probes := slices.Concat(clients...)
	for _, p := range probes {
		w.AwaitAnswer(func(ctx context.Context) (string, error) { return p.send(ctx), nil }, p.want(current))
	}

	r := &referee{history: []configuration{current}, switched: map[*probe]bool{}, wrong: map[string]int{}}
	var calls []load.Call
	for _, ofClient := range clients {
		calls = append(calls, r.call(ofClient))
	}
	running := load.StartSerial(t, time.Millisecond, calls...)
	for i := range switches {
		if i == switches/2 {
			r.switchTo(w, current, probes, "apply", padding())
		}
		next := current.successor(random)
		if current.extra && random.IntN(3) == 0 {
			next = current
			next.extra = false
			r.switchTo(w, next, probes, "delete", f.extra(current))
		} else {
			r.switchTo(w, next, probes, "apply", f.of(next))
		}
		// A later configuration then creates these services together with their routes.
		var unused string
		for _, v := range current.usedVersions() {
			if !slices.Contains(next.usedVersions(), v) {
				unused += f.service(version(v))
			}
		}
		if unused != "" {
			w.Replica("west").CLI("delete", "-f", w.File("unused.yaml", unused)).OK(t)
		}
		current = next
	}
	running.Stop()
	t.Logf("%d responses during %d switches", r.responses, switches)
	for _, wrong := range slices.Sorted(maps.Keys(r.wrong)) {
		t.Errorf("%s (%d times)", wrong, r.wrong[wrong])
	}
}
