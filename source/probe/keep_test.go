package probe

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"golang.org/x/net/netutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

// The interval is an hour, so the first result and the failure can come only from a probe that ran early.
func TestProgramThatEndsIsFoundBeforeTheNextCheck(t *testing.T) {
	for kind, serve := range map[catalog.CheckKind]func(net.Listener) (stop func()){
		catalog.CheckHTTP: func(l net.Listener) func() {
			s := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
			go func() { _ = s.Serve(l) }()
			return func() { _ = s.Close() }
		},
		catalog.CheckGRPC: func(l net.Listener) func() {
			s := grpc.NewServer()
			grpc_health_v1.RegisterHealthServer(s, health.NewServer())
			go func() { _ = s.Serve(l) }()
			return s.Stop
		},
	} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must.OK(t, err)
		stop := serve(listener)
		flips := make(chan Flip)
		p := New(Options{
			Once: NewChecker().Once, Flip: func(f Flip) { flips <- f }, Rand: rand.New(rand.NewPCG(1, 2)), Log: slog.New(slog.DiscardHandler),
		})
		check := catalog.Check{Kind: kind, Path: "/", Interval: time.Hour, Timeout: time.Minute, HealthyThreshold: 2, UnhealthyThreshold: 2}
		p.Update(nil, []Target{{Address: listener.Addr().String(), Check: check}}, nil)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- p.Run(ctx) }()
		for _, want := range []catalog.Health{catalog.Healthy, catalog.Degraded} {
			select {
			case got := <-flips:
				if got.Health != want {
					t.Errorf("%s: got %+v, want %s", kind, got, want)
				}
			case <-time.After(30 * time.Second):
				t.Errorf("%s: the endpoint has not become %s", kind, want)
			}
			stop()
		}
		cancel()
		must.OK(t, <-done)
	}
}

// The server has one worker, which stays with a connection until the client closes it.
func TestKeptConnectionDoesNotBlockASingleWorker(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	must.OK(t, server.Listener.Close())
	server.Listener = netutil.LimitListener(listener, 1)
	server.Start()
	defer server.Close()
	flips := make(chan Flip)
	p := New(Options{
		Once: NewChecker().Once, Flip: func(f Flip) { flips <- f }, Rand: rand.New(rand.NewPCG(1, 2)), Log: slog.New(slog.DiscardHandler),
	})
	check := catalog.Check{Kind: catalog.CheckHTTP, Path: "/", Interval: time.Hour, Timeout: time.Minute, HealthyThreshold: 1}
	p.Update(nil, []Target{{Address: listener.Addr().String(), Check: check}}, nil)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- p.Run(ctx) }()
	<-flips
	client := server.Client()
	client.Timeout = 10 * time.Second
	if answer, err := client.Get(server.URL); err != nil {
		t.Errorf("a call after the check has failed: %v", err)
	} else {
		must.OK(t, answer.Body.Close())
	}
	cancel()
	must.OK(t, <-done)
}
