// Command workload is what pods of the tests run: it serves HTTP on port 8080.
//
//	GET  /          the name of the pod (its host name)
//	GET  /metrics   how often / was requested, for Prometheus
//	GET  /ready     200, or 503 while it is told to be unready
//	POST /ready     ?ok=false makes it unready, ?ok=true ready
//	GET  /fetch     ?url=U fetches U from within the pod, on a connection of its own
//	GET  /lookup    ?name=N the addresses of N, one a line, as the pod resolves it
//
// The argument serve makes it do so, and write into a directory if one follows.
// With the arguments "serve-after DURATION", its port is closed for that long first.
// With the arguments "ready true" or "ready false", it tells that to the server in its own pod.
// Without any, it does nothing until it is told to end: so it also holds the
// namespaces of pods, as the pause image.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(args) == 0 {
		<-ctx.Done()
		return nil
	}
	if len(args) == 2 && args[0] == "ready" {
		response, err := http.Post("http://127.0.0.1:8080/ready?ok="+args[1], "", nil)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	if len(args) == 2 && args[0] == "serve-after" {
		delay, err := time.ParseDuration(args[1])
		if err != nil {
			return err
		}
		time.Sleep(delay)
		args = []string{"serve"}
	}
	if len(args) > 2 || args[0] != "serve" {
		return fmt.Errorf("expected no argument, serve [DIRECTORY], serve-after DURATION or ready BOOLEAN, found %q", args)
	}
	for _, dir := range args[1:] {
		if err := os.WriteFile(filepath.Join(dir, "served"), nil, 0o600); err != nil {
			return fmt.Errorf("expected a directory that this user can write to: %w", err)
		}
	}
	name, err := os.Hostname()
	if err != nil {
		return err
	}
	fmt.Println(name, "serves on :8080")
	server := &http.Server{Addr: ":8080", Handler: handler(name), ReadHeaderTimeout: 10 * time.Second}
	go func() {
		<-ctx.Done()
		_ = server.Close() // its error is that of ListenAndServe
	}()
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func handler(name string) http.Handler {
	var unready atomic.Bool
	mux := http.NewServeMux()
	var requests atomic.Uint64
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		fmt.Fprint(w, name)
	})
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "http_requests_total", requests.Load()) })
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) {
		if unready.Load() {
			http.Error(w, "told to be unready", http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("POST /ready", func(_ http.ResponseWriter, r *http.Request) {
		unready.Store(r.URL.Query().Get("ok") == "false")
	})
	mux.HandleFunc("GET /fetch", fetch)
	mux.HandleFunc("GET /lookup", lookup)
	return mux
}

// fetch answers with what the URL does.
func fetch(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL.Query().Get("url"), nil)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer response.Body.Close()
	w.WriteHeader(response.StatusCode)
	_, _ = io.Copy(w, io.LimitReader(response.Body, 1<<20)) // who asked sees that it is short
}

func lookup(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
	defer cancel()
	addresses, err := net.DefaultResolver.LookupHost(ctx, r.URL.Query().Get("name"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	slices.Sort(addresses)
	fmt.Fprint(w, strings.Join(addresses, "\n"))
}
