//go:build e2e

package ingress

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
)

// endlessBackend answers every request with data that never ends, and counts the bytes that it has sent.
func endlessBackend(t *testing.T, sent *atomic.Int64) netip.AddrPort {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	chunk := make([]byte, 32<<10)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for {
			n, err := w.Write(chunk)
			sent.Add(int64(n))
			if err != nil {
				return
			}
		}
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return netip.MustParseAddrPort(l.Addr().String())
}

func heapOf(t *testing.T, e *ingresstest.Envoy) int64 {
	page, err := e.Admin("/memory")
	must.OK(t, err)
	var memory struct {
		Allocated int64 `json:"allocated,string"`
	}
	must.OK(t, json.Unmarshal([]byte(page), &memory))
	return memory.Allocated
}

func TestAThousandSlowDownloadsFitIntoTheDefaultMemoryOfAGateway(t *testing.T) {
	t.Parallel()
	// A gateway refuses new work at 80 % of its limit of 1 GiB.
	const sample, most = 40, 750 << 10
	r := ingresstest.NewReplica(t)
	var sent atomic.Int64
	r.CreateService("shop/files", "", endlessBackend(t, &sent))
	r.Create(gateway(httpListener) + route("files", "", to("files")))
	e := r.StartEnvoy("shop/edge")
	client := &http.Client{Transport: newClient(t, e.At(8080), nil).transport}
	download := func() error {
		response, err := client.Get("http://files.test/")
		if err != nil {
			return err
		}
		t.Cleanup(func() { _ = response.Body.Close() })
		return expected("200 OK", response.Status)
	}
	before := heapOf(t, e)
	e.Await("the first download", download)
	for range sample - 1 {
		must.OK(t, download())
	}
	last, since := sent.Load(), time.Now()
	e.Await("the backend to be blocked", func() error {
		if now := sent.Load(); now != last {
			last, since = now, time.Now()
		}
		if time.Since(since) < 500*time.Millisecond {
			return fmt.Errorf("it still writes after %d bytes", last)
		}
		return nil
	})
	each := (heapOf(t, e) - before) / sample
	t.Logf("each download takes %d KiB", each>>10)
	if each > most {
		t.Errorf("expected at most %d KiB", most>>10)
	}
}
