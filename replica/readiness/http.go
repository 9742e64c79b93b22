package readiness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/wait"
)

// reopenEvery is the delay between attempts to listen.
const reopenEvery = 2 * time.Second

// Listen opens the HTTP listener. If that fails, it records the reason and returns nil. Lookups do not depend
// on HTTP, so the replica keeps running when the port is taken.
func (r *Readiness) Listen(address string) net.Listener {
	why := ""
	l, err := net.Listen("tcp", address)
	if err != nil {
		why = addresses.Obstacle("HTTP", address, "choose another address with --http (listen.http), or disable HTTP with --http off", err, interfaces.HolderOf)
	}
	r.mu.Lock()
	changed := why != r.httpFault
	r.httpFault = why
	r.mu.Unlock()
	if changed && why != "" {
		r.Log.Error("HTTP cannot listen; retrying while everything else runs", "waitingFor", why)
	}
	return l
}

// Run serves HTTP on what [Readiness.Listen] returned, until ctx ends. If that was nil or
// fails, it keeps trying the address.
func (r *Readiness) Run(ctx context.Context, l net.Listener, address string, metrics prometheus.Gatherer) error {
	for {
		if l != nil {
			if err := serve(ctx, l, metrics, r.WaitingFor, r.warnings); err != nil { // accept failed, for example for lack of memory
				r.Log.Error("the HTTP server has stopped; restarting it while everything else runs", "error", err)
			}
		}
		if !wait.For(ctx, reopenEvery) {
			return nil
		}
		l = r.Listen(address)
	}
}

// Serve serves /metrics, /healthz and /readyz until ctx ends. waiting returns what the replica still waits
// for, and an empty list means ready. Readiness never depends on other regions, so that an outage of one
// region cannot spread.
func Serve(ctx context.Context, l net.Listener, metrics prometheus.Gatherer, waiting func() []string) error {
	return serve(ctx, l, metrics, waiting, func() []string { return nil })
}

func serve(ctx context.Context, l net.Listener, metrics prometheus.Gatherer, waiting, warnings func() []string) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metricsHandler(metrics))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		list := waiting()
		if len(list) > 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		answer := map[string]any{"ready": len(list) == 0, "waitingFor": list}
		if found := warnings(); len(found) > 0 {
			answer["warnings"] = found
		}
		_ = json.NewEncoder(w).Encode(answer)
	})
	srv := &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    16 << 10,
	}
	stop := context.AfterFunc(ctx, func() {
		grace, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = srv.Shutdown(grace)
	})
	defer stop()
	if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("http on %s: %w", l.Addr(), err)
	}
	return nil
}

// Collectors returns the metrics that say which replica this is, and whether it is ready. Alerts join
// on them, so that a scrape configuration needs no labels of its own. The label is not called
// "region", because that names the other region in the metrics of links.
func (r *Readiness) Collectors(self catalog.Replica) []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "federator_replica_info", Help: "Always 1. The labels identify the replica.",
			ConstLabels: prometheus.Labels{"replica": self.Name, "replica_region": self.Region, "replica_cluster": self.Cluster, "version": self.Build},
		}, func() float64 { return 1 }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "federator_replica_ready", Help: "1 while /readyz answers 200."}, func() float64 {
			if len(r.WaitingFor()) > 0 {
				return 0
			}
			return 1
		}),
	}
}
