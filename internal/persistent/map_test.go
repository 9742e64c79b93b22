package persistent

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// After each random write, the map must agree with a built-in one, and an earlier copy must be as it was.
func TestMapAgreesWithABuiltInMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	isEven := func(value int) bool { return value%2 == 0 }
	var m, earlier Map[int]
	var even Subset[int]
	want, wantEarlier := map[string]int{}, map[string]int{}
	written := map[string]bool{}
	for step := range 2000 {
		key, value := fmt.Sprint(random.IntN(60)), random.IntN(4)
		old, existed := want[key]
		if isShrinking := step/250%2 == 1; isShrinking || value == 0 {
			m.Delete(key)
			delete(want, key)
			written[key] = written[key] || existed
		} else {
			m.Set(key, value)
			want[key] = value
			written[key] = written[key] || old != value
		}
		if !maps.Equal(maps.Collect(m.All()), want) || m.Get(key) != want[key] || !reflect.DeepEqual(m, Of(want)) {
			t.Fatalf("step %d: the map has %v, want %v", step, maps.Collect(m.All()), want)
		}
		if !maps.Equal(maps.Collect(earlier.All()), wantEarlier) {
			t.Fatalf("step %d: a write has changed an earlier copy", step)
		}
		maps.DeleteFunc(written, func(key string, is bool) bool { return !is || want[key] == 0 && wantEarlier[key] == 0 })
		if got := slices.Sorted(m.Changed(earlier)); !slices.Equal(got, slices.Sorted(maps.Keys(written))) {
			t.Fatalf("step %d: Changed yields %v, want %v", step, got, written)
		}
		if random.IntN(10) > 0 {
			continue
		}
		earlier, wantEarlier = m, maps.Clone(want)
		clear(written)
		wantEven := maps.Clone(want)
		maps.DeleteFunc(wantEven, func(_ string, value int) bool { return !isEven(value) })
		if got := even.Update(m, isEven); !maps.Equal(got, wantEven) {
			t.Fatalf("step %d: the subset has %v, want %v", step, got, wantEven)
		}
	}
}
