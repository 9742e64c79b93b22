// Command podprogram is an unmodified program for the tests of sidecars. It prints when it started, and then:
//
//	serve [URL]  serves until SIGTERM; then it waits two seconds, fetches URL and prints the result
//	app VERSION  serves one version of an application; see app
//	call HOW URL calls URL until it is killed; see call
//	get URL      fetches URL once, and fails unless it answers with 200
//	upload ADDR  writes 12 MiB to /slow, and ends without waiting for an answer
//	kill NAME    ends the process with that argument, in a pod that shares its process namespace
//	read GLOB    prints the files that match and that it can read
//
// serve has HTTP on 8080, HTTPS on 8443, gRPC health on 9090, plain TCP on 7000, and these paths:
//
//	/             the pod's name
//	/fetch?url=U  the response of U
//	/note/...     200, and prints the request
//	/slow         reads the body at 1 MiB/s, and prints its size
//	/moved        a redirect to /note/moved
//	/fail?what=W  makes the probes of W fail: http, grpc or tcp
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

func main() {
	fmt.Println("started", time.Now().UnixMilli())
	if err := run(append(os.Args[1:], "", "")); err != nil {
		fmt.Println("error:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch args[0] {
	case "serve":
		return serve(args[1])
	case "idle":
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		<-ctx.Done()
		return nil
	case "app":
		return app(args[1])
	case "call":
		return call(args[1], args[2])
	case "get":
		return fetch(os.Stdout, args[1])
	case "upload":
		return upload(args[1])
	case "kill":
		return kill(args[1])
	case "read":
		return read(args[1])
	}
	return fmt.Errorf("expected serve, idle, app, call, get, upload, kill or read, found %q", args[0])
}

// fetch makes one attempt on a new connection.
func fetch(w io.Writer, url string) error {
	client := http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	_, err = io.Copy(w, response.Body)
	return err
}

func upload(address string) error {
	const size = 12 << 20
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = fmt.Fprintf(conn, "POST /slow HTTP/1.1\r\nHost: server\r\nContent-Length: %d\r\n\r\n%s", size, make([]byte, size))
	return err
}

func readSlowly(_ http.ResponseWriter, r *http.Request) {
	var size int64
	for range time.Tick(time.Second / 16) {
		n, err := io.CopyN(io.Discard, r.Body, 64<<10)
		size += n
		if err != nil {
			fmt.Println("received", size, "bytes")
			return
		}
	}
}

func kill(argument string) error {
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is valid
	for _, path := range paths {
		line, _ := os.ReadFile(path) // the process may have ended
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		if pid != os.Getpid() && slices.Contains(strings.Split(string(line), "\x00"), argument) {
			return syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	return fmt.Errorf("no process has the argument %s", argument)
}

func read(pattern string) error {
	paths, err := filepath.Glob(pattern)
	for _, path := range paths {
		if _, err := os.ReadFile(path); err == nil {
			fmt.Println("read", path)
		}
	}
	return err
}

func serve(atExit string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	listeners := map[int]net.Listener{}
	for _, port := range []int{8080, 8443, 9090, 7000} {
		l, err := net.Listen("tcp", ":"+strconv.Itoa(port))
		if err != nil {
			return err
		}
		listeners[port] = l
	}
	checks, rpc := health.NewServer(), grpc.NewServer()
	healthpb.RegisterHealthServer(rpc, checks)
	paths := handler(checks, listeners[7000])
	secure := &httptest.Server{Listener: listeners[8443], Config: &http.Server{Handler: paths}}
	secure.StartTLS()
	go rpc.Serve(listeners[9090])
	go http.Serve(listeners[8080], paths)
	go http.Serve(listeners[7000], paths)
	<-ctx.Done()
	if atExit == "" {
		return nil
	}
	time.Sleep(2 * time.Second) // a sidecar that stops too early has done so by now
	return fetch(os.Stdout, atExit)
}

func handler(checks *health.Server, plain net.Listener) http.Handler {
	name, _ := os.Hostname()
	var failing atomic.Bool
	var seen sync.Map
	mux := http.NewServeMux()
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) })
	mux.HandleFunc("/slow", readSlowly)
	mux.Handle("/moved", http.RedirectHandler("/note/moved", http.StatusFound))
	mux.HandleFunc("/fetch", func(w http.ResponseWriter, r *http.Request) {
		if err := fetch(w, r.URL.Query().Get("url")); err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
		}
	})
	mux.HandleFunc("/note/", func(w http.ResponseWriter, r *http.Request) {
		agent, _, _ := strings.Cut(r.UserAgent(), "/")
		line := fmt.Sprintf("%s tls=%t agent=%s header=%s", r.RequestURI, r.TLS != nil, agent, r.Header.Get("X-Test"))
		if _, known := seen.LoadOrStore(line, true); !known {
			fmt.Println(line)
		}
		if failing.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("/fail", func(_ http.ResponseWriter, r *http.Request) {
		switch r.URL.Query().Get("what") {
		case "http":
			failing.Store(true)
		case "grpc":
			checks.Shutdown()
		case "tcp":
			plain.Close()
		}
	})
	return mux
}
