//go:build e2e

package networks

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/federator/federator/test/internal/world"
)

// balancer is a TCP load balancer in front of a pool, like a Kubernetes Service. New connections go to
// the gateways that pass their readiness check, in turn. Open connections stay where they are.
type balancer struct {
	host     *world.Machine
	backends []*backend
	next     atomic.Int64
	// forwarded counts all bytes, and leaked is set if they contained the secret.
	forwarded atomic.Int64
	leaked    atomic.Bool
}

type backend struct {
	address string
	ready   atomic.Bool
}

func (w *site) startBalancer(host *world.Machine, addresses ...string) *balancer {
	b := &balancer{host: host}
	for _, address := range addresses {
		target := &backend{address: address}
		b.backends = append(b.backends, target)
		go b.checkReadiness(w.Context(), target)
	}
	listener, err := host.Listen("tcp", host.Address()+":7445")
	w.Must(err)
	w.Cleanup(func() { _ = listener.Close() })
	go func(ctx context.Context) {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go b.forward(ctx, conn)
		}
	}(w.Context())
	return b
}

func (b *balancer) checkReadiness(ctx context.Context, target *backend) {
	for ticks := time.Tick(time.Second); ctx.Err() == nil; <-ticks {
		target.ready.Store(get(b.host, "http://"+target.address+":7447/ready") == nil)
	}
}

func (b *balancer) pick() *backend {
	for range b.backends {
		if target := b.backends[int(b.next.Add(1))%len(b.backends)]; target.ready.Load() {
			return target
		}
	}
	return nil
}

func (b *balancer) forward(ctx context.Context, client net.Conn) {
	defer client.Close()
	target := b.pick()
	if target == nil {
		return
	}
	server, err := b.host.DialContext(ctx, "tcp", target.address+":7445")
	if err != nil {
		return
	}
	defer server.Close()
	// An error ends the connection like its regular end does.
	go func() {
		_, _ = io.Copy(server, io.TeeReader(client, b))
		_ = server.Close()
	}()
	_, _ = io.Copy(client, io.TeeReader(server, b))
}

// Write inspects forwarded bytes.
func (b *balancer) Write(p []byte) (int, error) {
	b.forwarded.Add(int64(len(p)))
	if bytes.Contains(p, []byte(secret)) {
		b.leaked.Store(true)
	}
	return len(p), nil
}

// get requests a URL from a host, and fails unless the status is 200.
func get(from *world.Machine, url string) error {
	_, err := from.Get(url).Within(10 * time.Second)(context.Background())
	return err
}
