package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

// ServeDemo serves demo endpoints until ctx ends. Each spec is SERVICE@REGION/ZONE=IP:PORT. An endpoint serves its location
// at / and its health at /healthz. A POST to /fail or /recover changes the health, and one to /echo returns its body.
// On the same port it answers gRPC's health service.
func ServeDemo(ctx context.Context, specs []string, out io.Writer) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, spec := range specs {
		name, address, ok := strings.Cut(spec, "=")
		if !ok {
			return fmt.Errorf("endpoint %q: expected SERVICE@REGION/ZONE=IP:PORT", spec)
		}
		listener, err := net.Listen("tcp", address)
		if err != nil {
			return fmt.Errorf("endpoint %s: %w", name, err)
		}
		server := &http.Server{Handler: endpointHandler(name, address), ReadHeaderTimeout: 5 * time.Second, Protocols: new(http.Protocols)}
		server.Protocols.SetHTTP1(true)
		server.Protocols.SetUnencryptedHTTP2(true)
		group.Go(func() error {
			if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				return fmt.Errorf("endpoint %s: %w", name, err)
			}
			return nil
		})
		group.Go(func() error {
			<-ctx.Done()
			return server.Close()
		})
		fmt.Fprintf(out, "%s serves on %s\n", name, address)
	}
	return group.Wait()
}

func endpointHandler(name, address string) http.Handler {
	var unhealthy atomic.Bool
	mux := http.NewServeMux()
	setUnhealthy := func(to bool) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			unhealthy.Store(to)
			fmt.Fprintf(w, "%s: healthy is now %v\n", name, !to)
		}
	}
	mux.HandleFunc("POST /fail", setUnhealthy(true))
	mux.HandleFunc("POST /recover", setUnhealthy(false))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		if unhealthy.Load() {
			http.Error(w, "failing as asked", http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "%s on %s\n", name, address) })
	mux.HandleFunc("POST /echo", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream") // so that no browser renders it
		fmt.Fprintf(w, "%s\n", body)
	})
	mux.HandleFunc("GET "+orderPath, serveOrder)
	// Every endpoint delays its calls and reports their latency. Those of the demo's bad version also fail every third call.
	grpcServer := grpc.NewServer(append(withLatency(), faultsOf(name)...)...)
	healthpb.RegisterHealthServer(grpcServer, health.NewServer())
	mux.Handle("POST /grpc.health.v1.Health/", grpcServer)
	return mux
}
