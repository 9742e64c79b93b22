package reachability

import (
	"context"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/test/support/testcatalog"
)

// A region with unreachable replicas is Out if the probes of its endpoints fail too. EMFILE and ENOBUFS are faults of this machine,
// and say nothing about the region. So each leaves the verdict of the step before it unchanged.
func TestLocalErrorsDoNotTakeARegionOrItsEndpointsOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var errno atomic.Uintptr
		once := func(context.Context, probe.Target) error {
			if e := syscall.Errno(errno.Load()); e != 0 {
				return e
			}
			return nil
		}
		const services, endpointsEach = 2, 2
		o := New(testcatalog.Region(t, services, endpointsEach), silentGossip{}, once, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = o.Run(ctx) }()
		for _, step := range []struct {
			errno syscall.Errno
			want  catalog.Reach
		}{
			{0, catalog.ControlPlaneLost}, // the endpoints answer, so only the replicas of r are lost
			{syscall.EMFILE, catalog.ControlPlaneLost},
			{syscall.ECONNREFUSED, catalog.Out},
			{syscall.ENOBUFS, catalog.Out},
		} {
			errno.Store(uintptr(step.errno))
			time.Sleep(15 * time.Second)
			o.mu.Lock()
			if got := o.verdicts["r"]; got != step.want {
				t.Errorf("after %q the region is %s, want %s", step.errno, got, step.want)
			}
			o.mu.Unlock()
		}
		q := o.newSweeper("r", "c")
		q.sweep(ctx) // every probe still fails with ENOBUFS
		if len(q.reported) > 0 {
			t.Errorf("local errors were taken as results: %v", q.findings)
		}
	})
}
