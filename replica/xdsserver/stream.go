package xdsserver

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strconv"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"golang.org/x/time/rate"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"

	"github.com/federator/federator/internal/brief"
)

// ads adapts the state-of-the-world and delta protocols to one request and response type.
type ads struct{ *Server }

func (a ads) StreamAggregatedResources(stream discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	receive := func() (request, error) {
		r, err := stream.Recv()
		return request{
			node: r.GetNode(), url: r.GetTypeUrl(), nonce: nonceOf(r.GetResponseNonce()), reason: reasonOf(r.GetErrorDetail()),
			names: r.GetResourceNames(), version: r.GetVersionInfo(),
		}, err
	}
	return a.serve(stream.Context(), false, receive, func(r response) error {
		out := &discoveryv3.DiscoveryResponse{TypeUrl: r.url(), VersionInfo: r.versionInfo(), Nonce: strconv.FormatUint(r.nonce, 10)}
		for _, one := range r.resources {
			out.Resources = append(out.Resources, one.Body)
		}
		return stream.Send(out)
	})
}

func (a ads) DeltaAggregatedResources(stream discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	receive := func() (request, error) {
		r, err := stream.Recv()
		return request{
			node: r.GetNode(), url: r.GetTypeUrl(), nonce: nonceOf(r.GetResponseNonce()), reason: reasonOf(r.GetErrorDetail()),
			names: r.GetResourceNamesSubscribe(), dropped: r.GetResourceNamesUnsubscribe(), versions: r.GetInitialResourceVersions(),
		}, err
	}
	return a.serve(stream.Context(), true, receive, func(r response) error {
		out := &discoveryv3.DeltaDiscoveryResponse{TypeUrl: r.url(), Nonce: strconv.FormatUint(r.nonce, 10), RemovedResources: r.removed}
		for _, one := range r.resources {
			out.Resources = append(out.Resources, &discoveryv3.Resource{Name: one.Name, Version: one.Version, Resource: one.Body})
		}
		return stream.Send(out)
	})
}

func nonceOf(text string) uint64 {
	n, _ := strconv.ParseUint(text, 10, 64) // one that is none of ours answers nothing
	return n
}

func reasonOf(refusal *rpcstatus.Status) string {
	if refusal == nil {
		return ""
	}
	return cmp.Or(brief.Clip(refusal.GetMessage(), maxReason, ""), "it gives no reason")
}

// serve runs one stream until it ends.
func (s *Server) serve(ctx context.Context, delta bool, receive func() (request, error), send func(response) error) (err error) {
	conn := connOf(ctx)
	defer func() { s.ended(conn, err) }()
	c, err := s.admit(conn, delta)
	if err != nil {
		return err
	}
	c.conn = authOf(ctx).watched
	defer s.removeClient(c)
	// Only the return of this function interrupts a Recv, so it cannot wait for the reader.
	over := make(chan error, 1)
	s.readers.Go(func() { over <- c.read(ctx, receive) })
	for {
		select {
		case <-c.inbox.ready:
			if err := s.flush(c, conn, send); err != nil {
				return err
			}
		case <-c.runtime.due.ready:
			if err := s.sendAll(c.runtimeResponses(), conn, send); err != nil {
				return err
			}
		case err := <-over:
			if errors.Is(err, io.EOF) { // it has said all, as grpcurl does, and still listens
				return s.flush(c, conn, send)
			}
			return err
		}
	}
}

// read takes requests until one fails.
func (c *client) read(ctx context.Context, receive func() (request, error)) error {
	pace := rate.NewLimiter(requestRate, requestBurst)
	for {
		r, err := receive()
		if err != nil {
			return err
		}
		routine, err := c.handle(r)
		if err == nil && !routine {
			err = pace.WaitN(ctx, min(requestBurst, 1+(len(r.names)+len(r.dropped)+len(r.versions))/namesPerRequest))
		}
		if err != nil {
			return err
		}
	}
}

// flush sends what is due.
func (s *Server) flush(c *client, conn Conn, send func(response) error) error {
	responses, err := c.due()
	if err != nil {
		return err
	}
	return s.sendAll(responses, conn, send)
}

// sendAll hangs up on a client that does not take a response.
func (s *Server) sendAll(responses []response, conn Conn, send func(response) error) error {
	for _, r := range responses {
		stuck := time.AfterFunc(sendTimeout, func() {
			s.drop(conn, droppedSlow, "it read nothing for "+sendTimeout.String())
			_ = conn.Close()
		})
		err := send(r)
		stuck.Stop()
		if err != nil {
			return err
		}
		if !r.runtime {
			s.metrics.sent[r.kind].Add(float64(len(r.resources)))
		}
	}
	return nil
}
