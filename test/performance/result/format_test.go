package result

import (
	"strings"
	"testing"
)

func TestARowShowsWhetherItsTargetsAreMet(t *testing.T) {
	for want, row := range map[string]Row{
		"12.3 ms|2.5 ms (a)|4.94|target met: 5.0 times": {
			Unit: Seconds, Value: 0.012345, Baseline: 0.0025, BaselineName: "a", MaxRatio: 5,
		},
		"4.1 µs|4 µs (a)|1.02|target MISSED: 1.0 times": {
			Unit: Seconds, Value: 4.099e-6, Baseline: 4e-6, BaselineName: "a", MaxRatio: 1,
		},
		"1.1 %|1 % (a)|1.10|target MISSED: 1.2 times, and under 1 %": {
			Unit: Percent, Value: 1.1, Baseline: 1, BaselineName: "a", MaxRatio: 1.2, Max: 1,
		},
		"250 MiB|||target met: under 1.5 GiB": {
			Unit: Bytes, Value: 250 << 20, Max: 1536 << 20,
		},
		"-1|2 (a)|inconclusive|target not judged: 1.1 times": {
			Value: -1, Baseline: 2, BaselineName: "a", MaxRatio: 1.1,
		},
		"0|0 (a)||target met: 1.2 times": {
			Baseline: 0, BaselineName: "a", MaxRatio: 1.2,
		},
		"9|10 (a)|0.90|target MISSED: at least 0.95 times": {
			Value: 9, Baseline: 10, BaselineName: "a", MinRatio: 0.95,
		},
		"999|||target MISSED: at least 1,000": {
			Value: 999, Min: 1000,
		},
		"1,002,003 queries|||": {
			Unit: "queries", Value: 1002003,
		},
	} {
		if got := strings.Join(append(row.Cells()[1:], row.verdict()), "|"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestMedian(t *testing.T) {
	if odd, even := Median([]int{9, 1, 3}), Median([]float64{9, 1, 2, 3}); odd != 3 || even != 2.5 {
		t.Errorf("got %v and %v, want 3 and 2.5", odd, even)
	}
}
