package acceptqueue

import "testing"

func TestCPUSet(t *testing.T) {
	for text, want := range map[string]CPU{"1": 1000, "0.25": 250, "250m": 250, "1.001": 1001, "64": 64_000} {
		var found CPU
		if err := found.Set(text); err != nil || found != want {
			t.Errorf("%q: expected %d millicores, found %d (%v)", text, want, found, err)
		}
	}
	for _, text := range []string{"", "m", "0", "-1", "5m", "500", "NaN", "Inf", "1Gi"} {
		if err := new(CPU).Set(text); err == nil {
			t.Errorf("%q: expected an error", text)
		}
	}
}

func TestOfContainer(t *testing.T) {
	for text, want := range map[string]CPU{"250": 250, "96000": DefaultCPU, "": 0, "-1": 0} {
		if found := OfContainer(text); found != want {
			t.Errorf("%q: expected %d millicores, found %d", text, want, found)
		}
	}
}

func TestShortQueueFollowsTheCPUWithinBounds(t *testing.T) {
	for cpu, want := range map[CPU]uint32{10: 16, 500: 128, DefaultCPU: 512, 1 << 31: 512} {
		if found := ShortQueue(cpu); found != want {
			t.Errorf("%d millicores: expected a length of %d, found %d", cpu, want, found)
		}
	}
}
