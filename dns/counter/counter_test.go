package counter

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

var (
	noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	web  = catalog.ServiceName{Namespace: "shop", Name: "web"}
	west = catalog.Locality{Region: "west", Zone: "a"}
)

func wireOf(name string) (wire []byte) {
	for label := range strings.SplitSeq(name, ".") {
		wire = append(append(wire, byte(len(label))), label...)
	}
	return append(wire, 0)
}

func rowOf(c *Counter, key Key, now time.Time) Row {
	c.Advance(now)
	rows := c.Rows(now)
	if i := slices.IndexFunc(rows, func(r Row) bool { return r.Key == key }); i >= 0 {
		return rows[i]
	}
	return Row{}
}

func TestRowsCoverTheWindowAndRememberTheLastLookup(t *testing.T) {
	c, key := New(), Key{Service: web, Client: west}
	now := noon
	for range 30 {
		c.Cell(web, west).Add(Answered)
		now = now.Add(Step)
		c.Advance(now)
	}
	c.Cell(web, west).Add(Empty)
	if got, want := rowOf(c, key, now), (Row{key, Counts{Answered: 12, Empty: 1}, now, now, now}); got != want {
		t.Errorf("expected %v, found %v", want, got)
	}
	if got, want := rowOf(c, key, now.Add(Window)), (Row{Key: key, Last: now}); got != want {
		t.Errorf("after the window, expected %v, found %v", want, got)
	}
	if got := rowOf(c, key, now.Add(Remembered)); got != (Row{}) {
		t.Errorf("expected no row a day later, found %v", got)
	}
	if got, want := c.Totals()[key], (Counts{Answered: 30, Empty: 1}); got != want {
		t.Errorf("expected the totals %v, found %v", want, got)
	}
}

func TestAFloodOfNamesIsBoundedAndHidesNoWithdrawnService(t *testing.T) {
	const name = "web.shop.svc.clusterset.local"
	c, now := New(), noon
	c.Cell(web, west).Add(Answered)
	for step := range 10 {
		for i := range 3 * maxNames {
			c.AddUnknown(wireOf(fmt.Sprint("n", step, "-", i, ".shop.svc.clusterset.local")))
		}
		if step == 0 {
			c.Withdraw(web, wireOf(name), now)
		}
		c.AddUnknown(wireOf(name))
		if len(c.names) > maxNames+1 {
			t.Fatalf("it keeps %d names", len(c.names))
		}
		now = now.Add(Step)
		c.Advance(now)
	}
	if got := rowOf(c, Key{Name: name}, now).Counts[NotFound]; got != 10 {
		t.Errorf("expected 10 lookups of the withdrawn name, found %d", got)
	}
	if got := c.Totals()[Key{}][NotFound]; got != 10*(3*maxNames+1) {
		t.Errorf("expected every lookup in the totals, found %d", got)
	}
	if c.Advance(now.Add(2 * withdrawnFor)); len(c.names)+len(c.services)+c.cells > 0 {
		t.Errorf("expected everything to be forgotten, found %d names and %d cells", len(c.names), c.cells)
	}
}

func TestServicesBeyondTheLimitShareACell(t *testing.T) {
	c := New()
	for i := range maxCells + 7 {
		c.Cell(catalog.ServiceName{Namespace: "shop", Name: fmt.Sprint("s", i)}, west).Add(Answered)
	}
	if got := rowOf(c, Key{}, noon).Counts[Answered]; got != 7 || len(c.services) != maxCells {
		t.Errorf("expected 7 shared lookups beside %d services, found %d beside %d", maxCells, got, len(c.services))
	}
}

func TestANameWithOtherCharactersIsNotKept(t *testing.T) {
	c := New()
	c.AddUnknown(wireOf("\x1b[2j.shop.svc.clusterset.local"))
	if got := rowOf(c, Key{}, noon).Counts[NotFound]; got != 1 || len(c.names) > 0 {
		t.Errorf("expected it only among the rest, found %d there, and the names %v", got, c.names)
	}
}
