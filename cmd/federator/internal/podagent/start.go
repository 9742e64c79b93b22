package podagent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/capture"
	"github.com/federator/federator/peering/svid"
)

const (
	// preparedPath answers once Envoy may start.
	preparedPath = "/prepared"
	// certificateWait is how long Envoy's start is delayed for the first certificate. Without one, Envoy
	// starts too, but connects to a replica only at its next attempt.
	certificateWait = 2 * time.Second
	// startWait limits a request for [inject.StartedPath]. The kubelet cannot stop a pod during a hook.
	startWait = time.Minute
	pollEvery = 20 * time.Millisecond
)

// startHook answers the postStart hooks of the injected containers. The kubelet starts the next container only after a hook has
// returned, so it holds back Envoy until its files exist, and the program until Envoy is ready.
type startHook struct {
	dir      string
	log      *slog.Logger
	timeout  time.Duration
	captured atomic.Bool // the capture rules, which redirect the pod's connections to Envoy, are in place
	// started is set once the pod's containers may start. It is not saved in the volume: if the kubelet replaces the pod's sandbox, the
	// volume stays, but the capture rules are lost.
	started atomic.Bool
	// admin reaches Envoy's admin interface.
	admin *http.Client
}

func newStartHook(dir string, log *slog.Logger) *startHook {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(dir, adminSocket))
	}
	admin := &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	return &startHook{dir: dir, log: log, timeout: startWait, admin: admin}
}

// awaitCapture waits for the capture rules. It never times out, because an exit counts against the backoff limit of a Job.
func (s *startHook) awaitCapture(ctx context.Context) error {
	slow := time.AfterFunc(5*time.Second, func() {
		s.log.Warn("the pod's connections are not captured yet, so its containers cannot start; check the federator CNI pod on this node")
	})
	defer slow.Stop()
	err := capture.Wait(ctx)
	if ctx.Err() != nil {
		return nil
	}
	if err == nil {
		s.logGaps(ctx)
	}
	s.captured.Store(err == nil)
	if s.waitReason(ctx) == nil { // Envoy is already ready, so this agent has restarted in a running pod
		s.started.Store(true)
	}
	return err
}

// logGaps says which protections the capture rules lack on this node.
func (s *startHook) logGaps(ctx context.Context) {
	gaps, err := capture.Gaps(ctx)
	if err != nil {
		s.log.Warn("could not find out whether the capture rules are complete", "error", err)
	}
	for _, gap := range gaps {
		s.log.Warn(capture.GapMessage, "lacks", gap.Lacks, "effect", gap.Effect)
	}
}

func (s *startHook) hasCertificate() bool {
	_, err := os.Stat(filepath.Join(s.dir, svidDirectory, svid.CertificateFile))
	return err == nil
}

// servePrepared answers when Envoy may start. Its bootstrap is written before this port opens, so only the certificate is awaited.
func (s *startHook) servePrepared(_ http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), certificateWait)
	defer cancel()
	for !s.hasCertificate() && wait.For(ctx, pollEvery) {
	}
}

// serveStarted answers when the pod's own containers may start. Once they have, it answers at once: the kubelet
// asks again when Envoy restarts, and must keep managing the running containers meanwhile.
func (s *startHook) serveStarted(_ http.ResponseWriter, r *http.Request) {
	if s.started.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.timeout)
	defer cancel()
	reason := s.waitReason(ctx)
	for pause := pollEvery; reason != nil; pause = min(pause+time.Millisecond, 10*pollEvery) {
		if !wait.For(ctx, pause) {
			s.log.Warn("the pod's containers cannot start yet", "reason", reason)
			panic(http.ErrAbortHandler) // the kubelet treats any response to a hook as success
		}
		reason = s.waitReason(ctx)
	}
	s.started.Store(true)
	s.log.Info("connections are captured and Envoy is ready")
	debug.FreeOSMemory() // the agent has nothing to do for hours
}

// waitReason returns what the pod's containers still wait for, or nil.
func (s *startHook) waitReason(ctx context.Context) error {
	switch {
	case !s.captured.Load():
		return errors.New("its connections are not captured")
	case !s.hasCertificate():
		return errors.New("it has no certificate")
	}
	if err := get(ctx, s.admin, "http://envoy"+sidecar.ReadyPath); err != nil {
		return fmt.Errorf("its Envoy has no configuration: %w", err)
	}
	return nil
}

// get returns an error unless a URL answers with 200.
func get(ctx context.Context, client *http.Client, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", request.URL.Path, response.Status)
	}
	return nil
}
