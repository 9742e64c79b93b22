package podagent

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/sockets"
)

const (
	// programPoll is how often a pod that is being deleted is checked for the end of its program.
	programPoll = 200 * time.Millisecond
	// flushTimeout is Kubernetes' default grace period. The kubelet also enforces the pod's own.
	flushTimeout = 30 * time.Second
)

// stopHook answers the preStop hook that keeps Envoy running until it has delivered the program's last data.
type stopHook struct {
	log     *slog.Logger
	admin   *http.Client
	sockets func() ([]sockets.TCP, error)
	// user is the UID of this process and of Envoy. Sockets of other users belong to the program.
	user uint32
	// oneAtATime limits the work that other callers of the agent's port can cause.
	oneAtATime chan struct{}
}

func newStopHook(admin *http.Client, log *slog.Logger) *stopHook {
	return &stopHook{log: log, admin: admin, sockets: sockets.Namespace{}.List, user: uint32(os.Getuid()), oneAtATime: make(chan struct{}, 1)}
}

// serveFlushed answers when Envoy has delivered what the program has sent. The kubelet asks after the containers of a
// Job have ended, but at once if a pod is deleted. So this first waits for the program to close its sockets.
func (s *stopHook) serveFlushed(_ http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	select {
	case s.oneAtATime <- struct{}{}:
		defer func() { <-s.oneAtATime }()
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

func (s *stopHook) programHasSockets() bool {
	all, _ := s.sockets() // after an error, serveFlushed lists them again and reports it
	return slices.ContainsFunc(all, func(c sockets.TCP) bool { return c.Open && c.User != s.user })
}

func (s *stopHook) stats(ctx context.Context) (string, error) {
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
