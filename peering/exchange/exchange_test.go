package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/peertest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// serve starts a replica that answers health checks, and returns its record.
func serve(t *testing.T, d *peertest.Domain, region, name string) catalog.Record {
	p := d.Replica(region, name, time.Now()).Port(nil)
	server := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	var running sync.WaitGroup
	running.Go(func() { _ = server.Serve(p.Listener(port.GRPC)) })
	t.Cleanup(running.Wait)
	t.Cleanup(server.Stop)
	return catalog.Record{Replica: &catalog.Replica{Region: region, Name: name, PeerAddress: p.Addr().String()}}
}

func TestCollectAsksEachSiblingAndOneReplicaOfEachRegion(t *testing.T) {
	d := peertest.New(t)
	self := catalog.Replica{Region: "west", Name: "a"}
	// The port at this record's address has another identity, so no connection to it succeeds.
	broken := serve(t, d, "east", "other")
	broken.Replica.Name = "a"
	known := catalog.New("west", "west")
	west := []catalog.Record{{Replica: &self}, serve(t, d, "west", "b"), serve(t, d, "west", "silent")}
	for _, region := range []string{"west", "east", "north"} {
		west = append(west, catalog.Record{Region: &catalog.Region{Name: region, Epoch: 1}})
	}
	for _, s := range []catalog.Snapshot{
		{Region: "west", Records: west},
		{Region: "east", Records: []catalog.Record{broken, serve(t, d, "east", "b"), serve(t, d, "east", "c")}},
		{Region: "north", Records: []catalog.Record{serve(t, d, "north", "a")}},
	} {
		s.Version = catalog.Version{Epoch: 1, Seq: 1}
		must.OK(t, known.Reset(s, time.Now()))
	}
	known.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"north": catalog.Silent}}, time.Now())
	members := &membership.Members{Self: self, Catalog: known}
	x := &Exchange{
		Members: members,
		Peers:   membership.NewPeers(peertest.TrustDomain, d.Replica("west", "a", time.Now()).Dialer(), members.InnerAddress),
		Alive:   func(name string) bool { return name != "silent" },
	}
	defer x.Peers.Close()

	call := func(ctx context.Context, conn *grpc.ClientConn, to Source) (bool, error) {
		_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
		return to.IsRegion(), err
	}
	var got []string
	for _, r := range Collect(t.Context(), x, []string{"east", "north", "west"}, call) {
		got = append(got, fmt.Sprintf("%s: %t, %v", r.Source, r.Answer, r.Err))
	}
	want := []string{
		"replica b: false, <nil>",
		"replica silent: false, it is unreachable",
		"region east: true, <nil>",
		"region north: false, it is unreachable",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

type closeFunc func() error

func (f closeFunc) Close() error { return f() }

func TestPollTriesEachReplicaOnceAndClosesItsConnection(t *testing.T) {
	var events []string
	dial := func(_ context.Context, r catalog.Replica) (grpc.ClientConnInterface, io.Closer, error) {
		if r.Name == "down" {
			return nil, nil, errors.New("refused")
		}
		return nil, closeFunc(func() error {
			events = append(events, "closed "+r.Name)
			return nil
		}), nil
	}
	poll := func(grpc.ClientConnInterface) error { return errors.New("lost") }
	failed := func(err error) { events = append(events, err.Error()) }
	Poll(t.Context(), dial, []catalog.Replica{{Name: "a"}, {Name: "down"}, {Name: "b"}}, poll, failed)
	Poll(t.Context(), dial, nil, poll, failed)
	slices.Sort(events)
	if diff := cmp.Diff([]string{"closed a", "closed b", "lost", "lost", "no address is known", "refused"}, events); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestPollersFollowTheSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events := make(chan string, 10)
		poll := func(ctx context.Context, s Source) {
			events <- "+" + s.Region
			<-ctx.Done()
			events <- "-" + s.Region
		}
		var p Pollers
		for _, step := range []struct {
			sources []Source
			want    []string
		}{
			{[]Source{{Region: "a"}, {Region: "b"}}, []string{"+a", "+b"}},
			{[]Source{{Region: "b"}, {Region: "c"}}, []string{"+c", "-a"}},
			{nil, []string{"-b", "-c"}},
		} {
			p.Keep(t.Context(), step.sources, poll)
			synctest.Wait()
			var got []string
			for len(events) > 0 {
				got = append(got, <-events)
			}
			slices.Sort(got)
			if !slices.Equal(got, step.want) {
				t.Errorf("%v: expected %v, found %v", step.sources, step.want, got)
			}
		}
		p.Wait()
	})
}
