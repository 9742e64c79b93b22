package probe

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
)

func dialError(errno syscall.Errno) error {
	return &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", errno)}
}

func TestLocalErrorsAreInconclusiveForEveryKindOfCheck(t *testing.T) {
	for errno, want := range map[syscall.Errno]bool{
		syscall.EMFILE: true, syscall.ENFILE: true, syscall.ENOBUFS: true, syscall.ENOMEM: true,
		syscall.EADDRNOTAVAIL: true, syscall.EADDRINUSE: true, syscall.EAGAIN: true, syscall.ENOSPC: true,
		syscall.ECONNREFUSED: false, syscall.EHOSTUNREACH: false, syscall.ENETUNREACH: false, syscall.ETIMEDOUT: false,
	} {
		c := &Checker{Dial: func(context.Context, string, string) (net.Conn, error) { return nil, dialError(errno) }}
		for _, kind := range []catalog.CheckKind{catalog.CheckTCP, catalog.CheckHTTP, catalog.CheckGRPC} {
			err := c.Once(t.Context(), Target{Address: "127.0.0.1:1", Check: catalog.Check{Kind: kind, Path: "/", Timeout: ample}})
			if err == nil || IsInconclusive(err) != want {
				t.Errorf("%s check with %q: got %v, want inconclusive = %v", kind, errno, err, want)
			}
		}
	}
}

func TestALocalErrorKeepsTheLastHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var errno atomic.Uintptr
		var log strings.Builder
		p := New(Options{
			Once: func(context.Context, Target) error { return dialError(syscall.Errno(errno.Load())) },
			Flip: func(Flip) {}, Rand: rand.New(rand.NewPCG(1, 2)), Log: slog.New(slog.NewTextHandler(&log, nil)),
		})
		errno.Store(uintptr(syscall.EMFILE))
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = p.Run(ctx) }()
		all := targets(1)
		p.Replace(all, func(Key) catalog.Health { return catalog.Healthy })
		time.Sleep(9 * time.Second)
		if health, _ := p.Health(all[0].Key); health != catalog.Healthy {
			t.Errorf("the endpoint is %s after local errors", health)
		}
		errno.Store(uintptr(syscall.ECONNREFUSED))
		time.Sleep(5 * time.Second)
		if health, _ := p.Health(all[0].Key); health != catalog.Unreached {
			t.Errorf("the endpoint is %s after it refused connections", health)
		}
		cancel()
		synctest.Wait()
		if n := strings.Count(log.String(), "too many open files"); n != 1 {
			t.Errorf("the local error was logged %d times, want once", n)
		}
	})
}
