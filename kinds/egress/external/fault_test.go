package external

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
)

func TestFaultsExpireAndTheirServicesStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewDirectory(catalog.New("west", "west"), "clusterset.local", nil, slog.New(slog.DiscardHandler))
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { _ = d.Run(ctx) })
		faulty := func(name, expiry string) *Object {
			const format = "{hosts: [%s.example], ports: [{port: 80, protocol: HTTP}], fault: {abort: {httpStatus: 503, percentage: 5}, %s}}"
			return object(t, name, fmt.Sprintf(format, name, expiry))
		}
		in := func(d time.Duration) string { return "expiresAt: " + time.Now().Add(d).Format(time.RFC3339) }
		objects := []*Object{faulty("a", "duration: 10m"), faulty("b", in(time.Hour)), faulty("past", in(-time.Hour)), faulty("far", in(25*time.Hour))}
		d.SetClusterObjects(objects)
		expect := func(after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			var faulty []string
			for _, s := range d.Services("shop") {
				if s.Fault != nil {
					faulty = append(faulty, s.Name)
				}
			}
			if got := fmt.Sprint(d.Take(), faulty, len(d.Services("shop"))); got != want {
				t.Errorf("after %s more: got %s, want %s", after, got, want)
			}
		}
		expect(0, "[shop] [a b] 4")
		expect(10*time.Minute-time.Second, "[] [a b] 4")
		expect(time.Second, "[shop] [b] 4")
		d.SetClusterObjects(objects[:3]) // which restarts no fault
		expect(0, "[shop] [b] 3")
		expect(50*time.Minute, "[shop] [] 3")
	})
}
