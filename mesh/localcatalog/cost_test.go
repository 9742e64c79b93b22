package localcatalog

import (
	"fmt"
	"net/netip"
	"testing"
)

// crowded returns a namespace with many Services, and a function that replaces one pod of the first of them. That
// one has some endpoints, and the others have one each.
func crowded(services, endpoints int) (w *world, replacePod func()) {
	w = newWorld()
	address := func(network byte, i int) string {
		return netip.AddrFrom4([4]byte{10, network, byte(i >> 8), byte(i)}).String()
	}
	member := func(app string, i int) Endpoint {
		p := aPod(fmt.Sprint("shop/p", i), "web", address(0, i))
		p.Labels = map[string]string{"app": app, "team": "shop"}
		w.SetPod(p)
		e := endpoint(address(0, i), Ready)
		e.Pod = p.UID
		return e
	}
	var first Service
	for i := services - 1; i >= 0; i-- {
		first = aService(fmt.Sprint("shop/s", i), address(96, i))
		first.Selector = map[string]string{"app": first.Name.Name, "team": "shop"}
		first.Endpoints = []Endpoint{member(first.Name.Name, i)}
		w.SetService(first)
	}
	for i := 1; i < endpoints; i++ {
		first.Endpoints = append(first.Endpoints, member(first.Name.Name, services+i))
	}
	w.SetService(first)
	w.Take()
	without := first
	without.Endpoints = first.Endpoints[1:]
	return w, func() {
		w.SetService(without)
		w.DeletePod(aPod("shop/p0", "").PodName)
		member(first.Name.Name, 0)
		w.SetService(first)
	}
}

func TestAChangeCostsWhatItChanges(t *testing.T) {
	_, inSmall := crowded(10, 3)
	w, inLarge := crowded(2000, 3)
	if small, large := testing.AllocsPerRun(20, inSmall), testing.AllocsPerRun(20, inLarge); large > small*1.1 {
		t.Errorf("a change makes %.0f allocations among 2,000 Services, and %.0f among 10", large, small)
	}
	expect(t, w.Take(), "{false [shop/s0] [10.0.0.0] [{shop p0}] []}")
}

func BenchmarkReplacingAPod(b *testing.B) {
	for _, size := range [][2]int{{100, 10}, {10_000, 10}, {10_000, 1000}} {
		b.Run(fmt.Sprintf("services=%d/endpoints=%d", size[0], size[1]), func(b *testing.B) {
			_, replacePod := crowded(size[0], size[1])
			for b.Loop() {
				replacePod()
			}
		})
	}
}
