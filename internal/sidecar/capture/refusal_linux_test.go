package capture

import (
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/internal/dataplane/sidecar"
	"github.com/federator/federator/internal/test/must"
)

// dialSteadily begins 20 connections a second until stop is called, which waits for all of them.
func dialSteadily(pod *namespace, address string) (results <-chan error, stop func()) {
	ended := make(chan error, 10_000)
	stopped := make(chan struct{})
	var dials sync.WaitGroup
	dials.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ; {
			select {
			case <-stopped:
				return
			case <-tick:
			}
			dials.Go(func() {
				conn, err := caller{in: pod}.dial(address)
				if err == nil {
					conn.Close()
				}
				ended <- err
			})
		}
	})
	return ended, sync.OnceFunc(func() {
		close(stopped)
		dials.Wait()
		close(ended)
	})
}

// acceptAll empties the queue of a listener until the test ends.
func acceptAll(t *testing.T, l net.Listener) {
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			conn.Close()
		}
	}()
}

func (n *namespace) listenForProgram() (l net.Listener) {
	must.OK(n.t, n.do(func() (err error) {
		l, err = net.Listen("tcp", port(sidecar.OutboundPort))
		return err
	}))
	return l
}

func TestProgramIsRefusedOnlyWhileAnOverloadLasts(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, _ *namespace, _, peerAddress string) {
		pod.setSysctl("core/somaxconn", "4")
		stalled := pod.listenForProgram()
		start := time.Now()
		results, stop := dialSteadily(pod, peerAddress)
		defer stop()
		var first error
		for first == nil {
			first = <-results
		}
		if waited := time.Since(start); !errors.Is(first, syscall.ECONNREFUSED) || waited < overloadGrace {
			t.Errorf("expected a refusal after the grace period, found %v after %v", first, waited)
		}

		acceptAll(t, stalled)
		stop()
		conn, err := caller{in: pod}.dial(peerAddress)
		must.OK(t, err)
		conn.Close()
	})
}

// The SYNs that were dropped for want of a listener arrive as repetitions, but the queue has never been full.
func TestProgramIsNotRefusedWhileItsSidecarRestarts(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, _ *namespace, _, peerAddress string) {
		results, stop := dialSteadily(pod, peerAddress)
		time.Sleep(overloadGrace + 2*time.Second) // the sidecar is down
		acceptAll(t, pod.listenForProgram())
		stop()
		for err := range results {
			must.OK(t, err)
		}
	})
}

func TestBurstIsNotRefusedHoweverLongItWaits(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, _ *namespace, _, peerAddress string) {
		const callers = 12
		pod.setSysctl("core/somaxconn", "8")
		stalled := pod.listenForProgram()
		results := make(chan error, callers)
		for range callers {
			go func() {
				conn, err := caller{in: pod}.dial(peerAddress)
				if err == nil {
					conn.Close()
				}
				results <- err
			}()
		}
		time.Sleep(overloadGrace + 2500*time.Millisecond) // the sidecar is busy
		acceptAll(t, stalled)
		for range callers {
			must.OK(t, <-results)
		}
	})
}
