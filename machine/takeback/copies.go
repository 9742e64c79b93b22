package takeback

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/source/setmerge"
)

const (
	// answerWithin limits the wait for a replica's first message, and fetchWithin that for all answers. With the
	// probes, that must leave time for the writes within one run of a task.
	answerWithin = 2 * time.Second
	fetchWithin  = 5 * time.Second
	// maxEndpoints limits one answer.
	maxEndpoints = 1_000_000
)

// regionCopy is what another region has of this region's registered endpoints.
type regionCopy struct {
	region  string
	version catalog.Version
	sets    map[catalog.SetKey]*catalog.EndpointSet
}

// fetchNewest asks the trusted regions. It returns an error only if none has a copy, and one of them could not be asked.
func (r *Restorer) fetchNewest(ctx context.Context) (newest *regionCopy, _ error) {
	ctx, cancel := context.WithTimeout(ctx, fetchWithin)
	defer cancel()
	var mu sync.Mutex
	var errs []error
	var asking sync.WaitGroup
	for _, region := range r.Members.Others() {
		if !r.Members.Catalog.Trusts(region) { // it could make this region publish any address
			continue
		}
		asking.Go(func() {
			copied, err := membership.Ask(ctx, r.Peers, r.Members.Of(region), fetchWithin, fetch)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				errs = append(errs, err)
			case copied != nil && (newest == nil || copied.version.Compare(newest.version) > 0):
				copied.region = region
				newest = copied
			}
		})
	}
	asking.Wait()
	if newest != nil {
		return newest, nil
	}
	return nil, errors.Join(errs...)
}

// fetch returns nil if the replica has no copy.
func fetch(ctx context.Context, conn *grpc.ClientConn) (*regionCopy, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(answerWithin, cancel)
	defer watchdog.Stop()
	stream, err := regionpb.NewCopiesClient(conn).ListRegistered(ctx, &regionpb.ListRegisteredRequest{})
	if err != nil {
		return nil, err
	}
	first, err := stream.Recv()
	watchdog.Stop()
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	copied := &regionCopy{version: replication.VersionFromPB(first.GetVersion()), sets: map[catalog.SetKey]*catalog.EndpointSet{}}
	for endpoints := 0; endpoints <= maxEndpoints; {
		next, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return copied, nil
		}
		if err != nil {
			return nil, err
		}
		record, err := replication.RecordFromPB(next.GetSet())
		if err != nil {
			return nil, err
		}
		if record.Set == nil || record.Set.Source != setmerge.Machine || len(record.Set.Endpoints) == 0 {
			return nil, errors.New("expected only the endpoints of machines")
		}
		copied.sets[record.Set.SetKey] = record.Set
		endpoints += len(record.Set.Endpoints)
	}
	return nil, fmt.Errorf("expected at most %d endpoints", maxEndpoints)
}

// Feature answers the restored regions, and continues this region's own restore.
func Feature(applied *Applied, superseded *Superseded) feature.Feature {
	return feature.Feature{
		Run: []func(context.Context) error{applied.Run, superseded.Run},
		Register: func(s grpc.ServiceRegistrar) {
			regionpb.RegisterCopiesServer(s, &server{members: applied.members, superseded: superseded})
		},
		Snapshot: func() feature.Snapshot { return snapshot(applied, superseded) },
	}
}

type server struct {
	regionpb.UnimplementedCopiesServer
	members    *membership.Members
	superseded *Superseded
}

// ListRegistered implements [regionpb.CopiesServer].
func (s *server) ListRegistered(_ *regionpb.ListRegisteredRequest, stream grpc.ServerStreamingServer[regionpb.Registered]) error {
	caller, _ := rpc.PeerID(stream.Context())
	if err := s.members.Allowed(caller.Region, caller.Name); err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	snapshot, known := s.members.Catalog.Snapshot(caller.Region)
	if !known {
		return nil
	}
	if err := stream.Send(&regionpb.Registered{Version: replication.VersionToPB(snapshot.Version)}); err != nil {
		return err
	}
	for _, record := range snapshot.Records {
		if record.Set == nil || !setmerge.HasOrigins(record.Set) {
			continue
		}
		published, _ := s.members.Catalog.Part(caller.Region, record.Set.SetKey)
		if set := registered(published); set != nil {
			if err := stream.Send(&regionpb.Registered{Set: replication.RecordToPB(&catalog.Record{Set: set})}); err != nil {
				return err
			}
		}
	}
	return nil
}

// registered returns the machines' part of a service, with the health that its region has reported last, or nil. It leaves out
// the draining endpoints, whose leases have ended or are about to.
func registered(b catalog.Backend) *catalog.EndpointSet {
	if b.Set == nil {
		return nil
	}
	set := *b.Set
	set.Endpoints = slices.Clone(set.Endpoints)
	draining := map[string]bool{}
	for i := range set.Endpoints {
		set.Endpoints[i].Health = b.Reported(i)
		draining[set.Endpoints[i].ID] = b.Reported(i) == catalog.Draining
	}
	return without(setmerge.Part(&set, setmerge.Machine), func(id string) bool { return draining[id] })
}
