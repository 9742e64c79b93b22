package ui

import (
	"context"
	"crypto/rand"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/grpc"
)

//go:embed static
var static embed.FS

// Conn is a connection to an agent.
type Conn interface {
	grpc.ClientConnInterface
	Close() error
}

// Config holds the settings of a [Server].
type Config struct {
	// Port is the port on 127.0.0.1. Zero picks a free one.
	Port uint16
	// Dial connects to an agent. It is called again whenever the connection is lost, and its context
	// limits only the attempt.
	Dial func(context.Context) (Conn, error)
	// AllowChanges lets the page start and stop evacuations, drills and rollouts, if the operator's role does too.
	AllowChanges bool
	// Demo adds the controls of "federator dev". It may be nil.
	Demo Demo
}

// Server serves the page.
type Server struct {
	config   Config
	listener net.Listener
	port     string
	token    string
	agent    *agent
	hub      *hub
	// watches and calls hold one element for each request in progress.
	watches, calls chan struct{}
}

// Listen opens the port. Requests are answered once [Server.Run] is called.
func Listen(c Config) (*Server, error) {
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", c.Port))
	if err != nil {
		return nil, fmt.Errorf("cannot serve the web page: %w", err)
	}
	return &Server{
		config: c, listener: listener, port: strconv.Itoa(listener.Addr().(*net.TCPAddr).Port), token: rand.Text(),
		agent: newAgent(c.Dial), watches: make(chan struct{}, maxWatches), calls: make(chan struct{}, maxCalls),
	}, nil
}

// URL returns the address of the page. The token is in its fragment, which a browser sends to no
// server.
func (s *Server) URL() string { return "http://127.0.0.1:" + s.port + "/#token=" + s.token }

// Run serves the page until ctx ends. It returns when all calls have ended.
func (s *Server) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	s.hub = newHub(ctx)
	server := &http.Server{
		Handler: s.routes(), BaseContext: func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 64 << 10,
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	err := server.Serve(s.listener)
	cancel()
	for range cap(s.calls) {
		s.calls <- struct{}{}
	}
	s.hub.wait()
	s.agent.close()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	views := []string{
		"{$}", "services", "services/{namespace}/{name}", "graph", "operations", "drills/{id}", "rollouts/{id}", "identity", "problems",
		"audit", "ingress", "sidecars", "external", "maintenance", "what-if", "evacuations",
	}
	for _, view := range views {
		mux.HandleFunc("GET /"+view, func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, static, "static/page.html") })
	}
	mux.HandleFunc("GET /static/", serveStatic)
	mux.Handle("GET /reports/{drill}", limited(s.calls, s.serveReport))
	mux.Handle("POST /api/watch", s.authenticated(limited(s.watches, s.serveWatch)))
	mux.Handle("POST /api/call/{name}", s.authenticated(limited(s.calls, s.serveCall)))
	return s.protected(mux)
}

func serveStatic(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Path[1:]
	if info, err := fs.Stat(static, name); err != nil || info.IsDir() {
		http.NotFound(w, r)
		return
	}
	http.ServeFileFS(w, r, static, name)
}
