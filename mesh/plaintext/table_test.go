package plaintext

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

var cart = catalog.ServiceName{Namespace: "shop", Name: "cart"}

func anyPort(uint16) bool { return true }

func numberedCaller(n int, at time.Time) Caller {
	return Caller{Source: Source{Address: netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)})}, Port: 80, LastSeen: at}
}

func TestAFullPortKeepsItsLatestCallersAndSaysThatThereWereMore(t *testing.T) {
	var table Table
	start := time.Now()
	for n := range maxPerPort + 2 {
		table.Record(cart, numberedCaller(n, start.Add(time.Duration(n)*time.Second)))
	}
	callers, more := table.Callers(cart, anyPort, time.Time{})
	if len(callers) != maxPerPort || !more || callers[0].Source != numberedCaller(maxPerPort+1, start).Source {
		t.Errorf("got %d callers, first %v, and more: %v", len(callers), callers[0], more)
	}
	if callers, more := table.Callers(cart, anyPort, start.Add(maxPerPort*time.Second)); len(callers) != 1 || more {
		t.Errorf("in the last second: got %v, and more: %v", callers, more)
	}
	if callers, more := table.Callers(cart, func(port uint16) bool { return port != 80 }, time.Time{}); len(callers) != 0 || more {
		t.Errorf("on other ports: got %v, and more: %v", callers, more)
	}
}

func TestAFullTableHidesNoServiceAndEmptiesWithTime(t *testing.T) {
	var table Table
	start := time.Now()
	for n := range maxCallers {
		table.Record(catalog.ServiceName{Namespace: "busy", Name: fmt.Sprint(n / maxPerPort)}, numberedCaller(n%maxPerPort, start))
	}
	table.Record(cart, numberedCaller(1, start))
	if callers, more := table.Callers(cart, anyPort, time.Time{}); len(callers) != 0 || !more {
		t.Errorf("got %v, and more: %v; want only the sign that there was a caller", callers, more)
	}
	later := numberedCaller(1, start.Add(Retention+time.Second))
	table.Record(cart, later)
	if callers, more := table.Callers(cart, anyPort, time.Time{}); !slices.Equal(callers, []Caller{later}) || more || len(table.services) != 1 {
		t.Errorf("got %v, more: %v, and %d services", callers, more, len(table.services))
	}
}
