package podagent

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/federator/federator/internal/sidecar/sockets"
	"github.com/federator/federator/internal/wait"
)

const (
	// programPoll is how often a pod that is being deleted is checked for the end of its program.
	programPoll = 200 * time.Millisecond
	// flushTimeout is Kubernetes' default grace period. The kubelet also enforces the pod's own.
	flushTimeout = 30 * time.Second
)

// stop tells the kubelet when Envoy may be stopped.
type stop struct {
	log     *slog.Logger
	admin   *http.Client
	sockets func() ([]sockets.TCP, error)
	// user runs this process and Envoy.
	user uint32
	// turn limits the work that other callers of the agent's port can cause.
	turn chan struct{}
}

func newStop(admin *http.Client, log *slog.Logger) *stop {
	return &stop{log: log, admin: admin, sockets: sockets.List, user: uint32(os.Getuid()), turn: make(chan struct{}, 1)}
}

// serveFlushed answers when Envoy has delivered what the program has sent. The kubelet asks after the containers of a
// Job have ended, but at once if a pod is deleted. So this first waits for the program to close its sockets.
func (s *stop) serveFlushed(_ http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return
	}
	for s.programHasSockets() {
		if !wait.For(ctx, programPoll) {
			return
		}
	}
	if err := (sockets.Sidecar{Sockets: s.sockets, Stats: s.stats}).Wait(ctx, flushTimeout); err != nil {
		s.log.Error("the sidecar may not have delivered all that the program has sent", "reason", err)
		panic(http.ErrAbortHandler) // the kubelet then records the event FailedPreStopHook
	}
}

func (s *stop) programHasSockets() bool {
	all, _ := s.sockets() // the flush reports a failure
	return slices.ContainsFunc(all, func(c sockets.TCP) bool { return c.Open && c.User != s.user })
}

func (s *stop) stats(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://envoy"+sockets.StatsPath, nil)
	if err != nil {
		return "", err
	}
	response, err := s.admin.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	return string(text), err
}
