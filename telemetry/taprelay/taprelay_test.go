package taprelay

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/tappb"
)

func TestTheStreamNamesMissingReplicasAndKeepsItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var replicas []catalog.Replica
		for _, name := range []string{"own", "lost", "slow", "busy"} {
			replicas = append(replicas, catalog.Replica{Name: name, Region: "west"})
		}
		own, lost, slow, busy := nameOf(replicas[0]), nameOf(replicas[1]), nameOf(replicas[2]), nameOf(replicas[3])
		batch := &tappb.WatchResponse{Requests: slices.Repeat([]*tappb.Request{{}}, 15), Omitted: 1, SamplePercent: 20}
		events := make(chan event)
		go func() {
			events <- event{replica: own, response: &tappb.WatchResponse{Start: &tappb.Start{Envoys: 1}}}
			events <- event{replica: busy, response: &tappb.WatchResponse{Start: &tappb.Start{Envoys: 2, Exists: true}}}
			events <- event{replica: lost, err: status.Error(codes.Unavailable, "")}
			time.Sleep(2 * startTimeout)
			for _, e := range []event{{own, batch, nil}, {busy, batch, nil}, {replica: own}, {replica: busy}, {replica: slow}} {
				events <- e
			}
		}()
		var sent []*tappb.WatchResponse
		send := func(r *tappb.WatchResponse) error {
			sent = append(sent, r)
			return nil
		}
		if err := newMerger(&tappb.WatchRequest{MaxRate: 10}, replicas, send).run(t.Context(), events); err != nil || len(sent) != 3 {
			t.Fatalf("sent %v, and ended with %v", sent, err)
		}
		gaps := []string{
			"the Envoys of replica lost in region west are missing: it is unreachable or has stopped",
			"the Envoys of replica slow in region west are missing: it has not answered yet",
		}
		if first := sent[0]; first.GetStart().GetEnvoys() != 3 || !slices.Equal(first.GetGaps(), gaps) {
			t.Errorf("the first response is %v", first)
		}
		if sent[1].GetSamplePercent() != 20 || len(sent[2].GetRequests()) != 5 || sent[2].GetOmitted() != 11 {
			t.Errorf("the further responses are %v", sent[1:])
		}
	})
}

func TestARegionRefusesTheTapOfOneThatItDoesNotTrust(t *testing.T) {
	s := &Server{Trusts: func(string) bool { return false }}
	if err := s.Relay(&tappb.WatchRequest{}, relayStream{t: t}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("the tap ended with %v", err)
	}
}

type relayStream struct {
	tappb.Tap_RelayServer
	t *testing.T
}

func (s relayStream) Context() context.Context { return s.t.Context() }
