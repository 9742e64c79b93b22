package kube

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// routeServer has one HTTPRoute until it is restored. Its watches have no events.
type routeServer struct {
	restored, watched atomic.Bool
	// failFirstWatch is closed to fail the request of the first watch, which is then retried.
	failFirstWatch chan struct{}
}

func (s *routeServer) RoundTrip(req *http.Request) (*http.Response, error) {
	response := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Request: req}
	if req.URL.Query().Has("watch") {
		if !s.watched.Swap(true) {
			<-s.failFirstWatch
			return nil, io.ErrUnexpectedEOF
		}
		response.Body, _ = io.Pipe()
		return response, nil
	}
	version := 200
	items := `{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": {"namespace": "shop", "name": "web"}}`
	if s.restored.Load() {
		version = 100
		items = ""
	}
	list := fmt.Sprintf(`{"kind": "HTTPRouteList", "metadata": {"resourceVersion": "%d"}, "items": [%s]}`, version, items)
	response.Body = io.NopCloser(strings.NewReader(list))
	return response, nil
}

// Two informers watch one resource, and the watch request of the slow one hangs. The server is then restored to a state without
// the route. The fast informer's new list must not count for the slow one, which still holds the route.
func TestRelistCoversEachInformerOfAResource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &routeServer{failFirstWatch: make(chan struct{})}
		cluster, err := New(&rest.Config{Host: "http://127.0.0.1:1", Transport: server})
		if err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		start := func() cache.Store {
			i := cluster.NewInformer(schema.GroupVersionResource{Group: "gateway.networking.k8s.io", Version: "v1", Resource: "httproutes"})
			running.Go(func() { i.RunWithContext(t.Context()) })
			time.Sleep(time.Minute)
			if found := i.GetStore().ListKeys(); len(found) != 1 {
				t.Errorf("expected the route, found %q", found)
			}
			return i.GetStore()
		}
		slow := start()
		fast := start()

		server.restored.Store(true)
		requests := cluster.monitor.listWatch
		requests.relist()
		time.Sleep(time.Minute)
		if requests.relisted() {
			t.Error("the relist counts as complete, although one informer has not listed again")
		}
		close(server.failFirstWatch)
		time.Sleep(time.Minute)
		for name, store := range map[string]cache.Store{"slow": slow, "fast": fast} {
			if found := store.ListKeys(); len(found) > 0 {
				t.Errorf("the %s informer keeps %q, which the server no longer has", name, found)
			}
		}
		if !requests.relisted() {
			t.Error("the relist does not end")
		}
	})
}
