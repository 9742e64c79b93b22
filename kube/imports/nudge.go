package imports

import (
	"context"
	"time"

	"github.com/federator/federator/catalog"
)

// NudgeLead is how long before a detour [Writer.Nudge] should be called. The rest of kube-proxy's pause is left for the detour's writes.
const NudgeLead = 850 * time.Millisecond

// Nudge makes kube-proxy apply the writes of a coming detour together. It does not block.
//
// kube-proxy applies the first change of any slice at once, and then pauses for minSyncPeriod, which is 1 s by default. A detour
// takes two writes for each name, so all but the first would wait for that second. A harmless change beforehand starts the pause
// early, so that it ends just after those writes. If no detour follows, it has cost one write and one round of kube-proxy.
func (w *Writer) Nudge(services []catalog.ServiceName) {
	if t := w.leading.Load(); t != nil {
		select {
		case t.nudges <- services:
		default: // the previous one is still being written
		}
	}
}

// writeNudges runs until ctx ends.
func (w *Writer) writeNudges(ctx context.Context, t *leadership) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case services := <-t.nudges:
			w.touchSlice(ctx, services)
		}
	}
}

// touchSlice changes an annotation of one slice that kube-proxy follows.
func (w *Writer) touchSlice(ctx context.Context, services []catalog.ServiceName) {
	for _, name := range services {
		listed := w.objects.facts(name, time.Now()).Slices
		if s := w.cfg.Catalog.Service(name); s == nil || s.Headless || len(listed) == 0 {
			continue
		}
		slice := listed[0].DeepCopy()
		slice.Annotations = writableCopy(slice.Annotations)
		slice.Annotations[AnnotationNudged] = time.Now().UTC().Format(time.RFC3339Nano)
		if err := w.send(ctx, name, &Write{Verb: Update, Object: slice}); err != nil {
			w.cfg.Logger.Debug("could not prepare kube-proxy for a detour", "service", name, "error", err)
		}
		return
	}
}
