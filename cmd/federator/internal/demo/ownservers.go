package demo

import (
	"context"
	"net"
	"time"

	"github.com/federator/federator/internal/wait"
)

// serveWithEndpoints runs a server inside the demo's own process. Killing a region must take this server down too, so it runs only
// while the process of the region's endpoints does. serve must return when its context ends.
func (l *Lab) serveWithEndpoints(ctx context.Context, region, address string, serve func(context.Context, net.Listener) error) error {
	for ctx.Err() == nil {
		if endpoints := l.process(region); endpoints != nil && endpoints.Running() {
			if err := serveUntil(ctx, endpoints.Gone, address, serve); err != nil {
				return err
			}
		}
		wait.For(ctx, 100*time.Millisecond)
	}
	return nil
}

func serveUntil(ctx context.Context, stop <-chan struct{}, address string, serve func(context.Context, net.Listener) error) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer listener.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	err = serve(ctx, listener)
	if ctx.Err() != nil {
		return nil
	}
	return err
}
