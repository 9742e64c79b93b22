// Package taprelay serves "federator tap". It audits the tap, starts it on every replica of the federation, and merges
// their streams.
package taprelay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/telemetry/tap"
)

// overtime is how long after its duration a tap is ended, if a replica has not ended its stream.
const overtime = 5 * time.Second

// Server implements [tappb.TapServer].
type Server struct {
	tappb.UnimplementedTapServer
	Self catalog.Replica
	// Replicas returns those of all regions.
	Replicas func() []catalog.Replica
	// Connect returns a connection to another replica, which stays open.
	Connect func(catalog.Replica) (*grpc.ClientConn, error)
	// Trusts reports whether this region accepts the operators of a region.
	Trusts func(region string) bool
	// Audit records the caller of a call, with a target and details.
	Audit func(ctx context.Context, target, detail string) error
	// Local is [tap.Hub.Watch].
	Local func(context.Context, *tappb.WatchRequest, func(*tappb.WatchResponse) error) error
}

// Feature returns the service for operators and for other replicas.
func (s *Server) Feature() feature.Feature {
	return feature.Feature{Register: func(r grpc.ServiceRegistrar) { tappb.RegisterTapServer(r, s) }}
}

func validate(r *tappb.WatchRequest) error {
	if err := tap.Validate(r); err != nil {
		return apierror.Invalid("%.300s", err)
	}
	return nil
}

// Relay implements [tappb.TapServer].
func (s *Server) Relay(r *tappb.WatchRequest, stream tappb.Tap_RelayServer) error {
	if peer, _ := rpc.PeerID(stream.Context()); !s.Trusts(peer.Region) {
		return status.Errorf(codes.PermissionDenied, "region %s does not trust the operators of region %s", s.Self.Region, peer.Region)
	}
	if err := validate(r); err != nil {
		return err
	}
	return s.Local(stream.Context(), r, stream.Send)
}

// Watch implements [tappb.TapServer].
func (s *Server) Watch(r *tappb.WatchRequest, stream tappb.Tap_WatchServer) error {
	if err := validate(r); err != nil {
		return err
	}
	if err := s.Audit(stream.Context(), "service/"+r.GetService(), describe(r)); err != nil {
		return err
	}
	var relays sync.WaitGroup
	defer relays.Wait()
	ctx, cancel := context.WithTimeout(stream.Context(), r.GetDuration().AsDuration()+overtime)
	defer cancel()
	replicas := s.allReplicas()
	events := make(chan event)
	for _, replica := range replicas {
		relays.Go(func() { s.follow(ctx, replica, r, events) })
	}
	return newMerger(r, replicas, stream.Send).run(ctx, events)
}

func describe(r *tappb.WatchRequest) string {
	parts := []string{"for " + r.GetDuration().AsDuration().String()}
	for _, filter := range [][2]string{{"caller", r.GetCaller()}, {"method", r.GetMethod()}, {"path", r.GetPathPrefix()}} {
		if filter[1] != "" {
			parts = append(parts, fmt.Sprintf("%s %.100q", filter[0], filter[1]))
		}
	}
	return strings.Join(parts, ", ")
}

func nameOf(r catalog.Replica) string { return r.Name + " in region " + r.Region }

// allReplicas lists each replica once, and this one first.
func (s *Server) allReplicas() []catalog.Replica {
	seen := map[string]bool{}
	return slices.DeleteFunc(append([]catalog.Replica{s.Self}, s.Replicas()...), func(r catalog.Replica) bool {
		repeated := seen[nameOf(r)]
		seen[nameOf(r)] = true
		return repeated
	})
}

// follow passes on the responses of one replica, and then the end of its stream.
func (s *Server) follow(ctx context.Context, replica catalog.Replica, r *tappb.WatchRequest, events chan<- event) {
	pass := func(e event) error {
		e.replica = nameOf(replica)
		select {
		case events <- e:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	watch := s.Local
	if nameOf(replica) != nameOf(s.Self) {
		watch = remote{s, replica}.watch
	}
	err := watch(ctx, r, func(response *tappb.WatchResponse) error { return pass(event{response: response}) })
	_ = pass(event{err: err})
}

type remote struct {
	server  *Server
	replica catalog.Replica
}

func (other remote) watch(ctx context.Context, r *tappb.WatchRequest, send func(*tappb.WatchResponse) error) error {
	conn, err := other.server.Connect(other.replica)
	if err != nil {
		return err
	}
	stream, err := tappb.NewTapClient(conn).Relay(ctx, r)
	for err == nil {
		var response *tappb.WatchResponse
		if response, err = stream.Recv(); err == nil {
			err = send(response)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
