package mesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/mesh/sockets"
)

// Flush kills what is left of the program, and waits until Envoy has delivered what the program has sent. If no data moves
// for the patience, or if ctx ends, it fails and resets the connections, so that no receiver takes a part for the whole.
func (s *Sidecar) Flush(ctx context.Context, patience time.Duration) error {
	log := s.options.Log
	_ = s.parent.remove(s.slot.programCgroup()) // Stop reports a failure
	slow := time.AfterFunc(3*time.Second, func() {
		log.Warn("the program has ended; waiting for the sidecar to deliver what it has sent")
	})
	defer slow.Stop()
	stats := func(ctx context.Context) (string, error) { return s.envoy.get(ctx, sockets.StatsPath) }
	err := sockets.Sidecar{Sockets: s.envoySockets, Stats: stats}.Wait(ctx, patience)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, sockets.ErrNotConnected), errors.Is(err, errors.ErrUnsupported):
		log.Warn("the sidecar may not have delivered all that the program has sent", "reason", err)
		return nil
	}
	return errors.Join(fmt.Errorf("the sidecar could not deliver all that the program has sent: %w", err), s.resetConnections())
}

func (s *Sidecar) envoySockets() ([]sockets.TCP, error) {
	all, err := sockets.Namespace{}.List()
	return slices.DeleteFunc(all, func(c sockets.TCP) bool { return c.Cgroup != s.envoyCgroup.ID || c.State == sockets.Listen }), err
}

// resetConnections begins with the senders, because Envoy may answer the reset of one side with a clean close of the other.
func (s *Sidecar) resetConnections() error {
	all, err := s.envoySockets()
	slices.SortFunc(all, func(a, b sockets.TCP) int {
		return cmp.Or(cmp.Compare(b.Unsent, a.Unsent), cmp.Compare(a.Unread, b.Unread))
	})
	for _, c := range all {
		delivered := c.State == sockets.FinWait2 && c.Unread == 0
		if !delivered {
			err = cmp.Or(err, sockets.Namespace{}.Reset(c.ID))
		}
	}
	return err
}
