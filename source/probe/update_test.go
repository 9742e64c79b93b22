package probe

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// Random updates, some while probes are in flight, leave exactly the wanted targets probed, each
// once in an interval.
func TestUpdateChangesOnlyTheGivenTargets(t *testing.T) {
	simulate(t, 0, func(t *testing.T, w *world, p *Prober) {
		w.mu.Lock()
		w.took = 300 * time.Millisecond
		w.mu.Unlock()
		all, r := targets(20), rand.New(rand.NewPCG(3, 4))
		p.Replace(all[:10], nil)
		wanted := map[Key]bool{}
		for _, target := range all[:10] {
			wanted[target.Key] = true
		}
		for range 200 {
			stale, next := all[r.IntN(len(all))], all[r.IntN(len(all))]
			next.Check.UnhealthyThreshold += r.IntN(2)
			p.Update([]Key{stale.Key}, []Target{next}, nil)
			wanted[stale.Key] = false
			wanted[next.Key] = true
			time.Sleep(50 * time.Millisecond) // virtual time
		}
		synctest.Wait()
		before := map[Key]int{}
		for _, target := range all {
			before[target.Key] = w.probes(target.Endpoint)
		}
		time.Sleep(10 * time.Second)
		for _, target := range all {
			got := w.probes(target.Endpoint) - before[target.Key]
			if wanted[target.Key] && (got < 8 || got > 12) || !wanted[target.Key] && got != 0 {
				t.Errorf("%s was probed %d times in 10 intervals; wanted: %v", target.Endpoint, got, wanted[target.Key])
			}
		}
	})
}

func TestUpdateKeepsTheHealthOfAnUnchangedTarget(t *testing.T) {
	simulate(t, 0, func(t *testing.T, w *world, p *Prober) {
		one := targets(1)
		p.Update(nil, one, nil)
		time.Sleep(2 * time.Second)
		expectFlips(t, w, one[0].Endpoint+" healthy")
		p.Update([]Key{one[0].Key}, one, nil)
		time.Sleep(2 * time.Second)
		expectFlips(t, w)
	})
}
