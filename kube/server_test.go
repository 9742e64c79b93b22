package kube

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// server is a fake API server for lists and watches of EndpointSlices. Tests can stop it and restore an older state within
// milliseconds.
type server struct {
	t    *testing.T
	addr string

	mu                 sync.Mutex
	version            uint64
	slices             map[string]*discoveryv1.EndpointSlice
	events             []event
	mcsMissing         bool // the Multi-Cluster Services CRDs are missing
	federatorInstalled bool // federator's own CRDs are installed
	// forbidden is the path of a kind that may not be read.
	forbidden    string
	failingLists int // the number of full lists that will fail with status 500
	changed      chan struct{}
	lists        int
	http         *http.Server
}

// The paths that the server knows.
const (
	slicesPath   = "/apis/discovery.k8s.io/v1/endpointslices"
	mcsPath      = "/apis/multicluster.x-k8s.io/v1beta1/"
	policiesPath = "/apis/federator.dev/v1alpha1/resolutionpolicies"
)

type event struct {
	version uint64
	kind    string
	slice   *discoveryv1.EndpointSlice
}

func newServer(t *testing.T) *server {
	s := &server{t: t, version: 100, slices: map[string]*discoveryv1.EndpointSlice{}, changed: make(chan struct{}), addr: "127.0.0.1:0"}
	s.start()
	t.Cleanup(s.stop)
	return s
}

func (s *server) start() {
	listener, err := net.Listen("tcp", s.addr)
	// While the server was stopped, an outgoing connection may have been given its port.
	for deadline := time.Now().Add(30 * time.Second); errors.Is(err, syscall.EADDRINUSE) && time.Now().Before(deadline); {
		time.Sleep(50 * time.Millisecond)
		listener, err = net.Listen("tcp", s.addr)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	s.addr = listener.Addr().String()
	s.http = &http.Server{Handler: s}
	go func(h *http.Server) { _ = h.Serve(listener) }(s.http)
}

func (s *server) stop() { _ = s.http.Close() }

func (s *server) config() *rest.Config {
	return &rest.Config{Host: "http://" + s.addr, Timeout: requestTimeout, QPS: 1000, Burst: 1000}
}

func (s *server) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *server) putSlice(name string, addresses ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version++
	slice := &discoveryv1.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: name, ResourceVersion: fmt.Sprint(s.version)},
		AddressType: discoveryv1.AddressTypeIPv4,
	}
	for _, a := range addresses {
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{Addresses: []string{a}})
	}
	kind := "ADDED"
	if s.slices[name] != nil {
		kind = "MODIFIED"
	}
	s.slices[name] = slice
	s.events = append(s.events, event{s.version, kind, slice})
	s.wake()
}

// restore sets the server back to a state of the past, with its version.
func (s *server) restore(version uint64, slices map[string]*discoveryv1.EndpointSlice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version = version
	s.slices = slices
	s.events = nil
	s.wake()
}

func (s *server) listCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lists
}

// ServeHTTP implements [http.Handler].
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	forbidden := r.URL.Path == s.forbidden
	served := r.URL.Path == slicesPath ||
		(s.federatorInstalled && r.URL.Path == policiesPath) ||
		(!s.mcsMissing && strings.HasPrefix(r.URL.Path, mcsPath))
	failingLists := s.failingLists > 0 && r.URL.Path == slicesPath && r.URL.Query().Get("limit") != "1"
	if failingLists {
		s.failingLists--
	}
	s.mu.Unlock()
	switch {
	case forbidden:
		http.Error(w, "forbidden", http.StatusForbidden)
	case failingLists:
		http.Error(w, "etcdserver: no leader", http.StatusInternalServerError)
	case !served:
		http.Error(w, "not found", http.StatusNotFound)
	case r.URL.Query().Get("watch") != "":
		s.watch(w, r)
	default:
		s.list(w, r)
	}
}

func (s *server) list(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := &discoveryv1.EndpointSliceList{
		TypeMeta: metav1.TypeMeta{Kind: "EndpointSliceList", APIVersion: "discovery.k8s.io/v1"},
		ListMeta: metav1.ListMeta{ResourceVersion: fmt.Sprint(s.version)},
	}
	if r.URL.Path != slicesPath {
		kinds := map[string]string{
			policiesPath:               "ResolutionPolicyList",
			mcsPath + "serviceexports": "ServiceExportList",
			mcsPath + "serviceimports": "ServiceImportList",
		}
		group := strings.TrimPrefix(r.URL.Path[:strings.LastIndex(r.URL.Path, "/")], "/apis/")
		list.TypeMeta = metav1.TypeMeta{Kind: kinds[r.URL.Path], APIVersion: group}
	} else {
		if r.URL.Query().Get("limit") != "1" { // the monitor's probes have the limit 1
			s.lists++
		}
		for _, slice := range s.slices {
			list.Items = append(list.Items, *slice)
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(list)
}

// watch sends the events since a version. Like a real server, it sends nothing for a future version.
func (s *server) watch(w http.ResponseWriter, r *http.Request) {
	since, _ := strconv.ParseUint(r.URL.Query().Get("resourceVersion"), 10, 64)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK)
	w.(http.Flusher).Flush()
	for {
		s.mu.Lock()
		changed := s.changed
		var due []event
		for _, e := range s.events {
			if e.version > since {
				due = append(due, e)
				since = e.version
			}
		}
		s.mu.Unlock()
		if r.URL.Path != slicesPath {
			due = nil
		}
		for _, e := range due {
			slice := *e.slice
			slice.TypeMeta = metav1.TypeMeta{Kind: "EndpointSlice", APIVersion: "discovery.k8s.io/v1"}
			_ = json.NewEncoder(w).Encode(map[string]any{"type": e.kind, "object": &slice})
		}
		w.(http.Flusher).Flush()
		select {
		case <-r.Context().Done():
			return
		case <-changed:
		}
	}
}
