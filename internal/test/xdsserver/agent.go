package xdsserver

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/federator/federator/internal/telemetry/envoystats"
	"github.com/federator/federator/internal/test/must"
)

// AgentSocket returns a new path for the socket of an agent. One in t.TempDir could be too long.
func AgentSocket(t testing.TB) string {
	dir, err := os.MkdirTemp("", "agent")
	must.OK(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return filepath.Join(dir, "sock")
}

// StartAgent runs an agent until stop is called or the test ends.
func StartAgent(t testing.TB, agent envoystats.Agent, socket string) (stop func()) {
	l, err := envoystats.Listen(socket)
	must.OK(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { agent.Serve(ctx, l) })
	t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}
