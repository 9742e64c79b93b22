package live

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals/health"
)

func TestTheOverviewListsMoreUrgentProblemsThanTheHealthHasReasons(t *testing.T) {
	problems := []*pb.Problem{{Severity: feature.Error, Code: "disk-full"}}
	for i := range shownUrgent + 2 {
		problems = append(problems, &pb.Problem{Severity: feature.Warning, Code: "requests-failing", Subject: fmt.Sprint("service ", i)})
	}
	var overview livepb.Overview
	addUrgent(&overview, problems)
	urgent := overview.GetUrgent()
	if len(urgent) != shownUrgent || overview.GetTotalUrgent() != shownUrgent+2 || urgent[0].GetSubject() != "service 0" {
		t.Errorf("found %v", &overview)
	}
}

func TestTheHistoryIsBoundedAndTellsOpenFromCleared(t *testing.T) {
	p := &pb.Problem{Severity: feature.Error, Found: strings.Repeat("x", 5000)}
	episodes := make([]health.Episode, shownEpisodes+3)
	for i := range episodes {
		episodes[i] = health.Episode{Problem: p, Opened: time.Unix(10, 0)}
	}
	episodes[1].Cleared = time.Unix(20, 0)
	history := historyProto(episodes)
	shown := history.GetEpisodes()
	if len(shown) != shownEpisodes || history.GetOmitted() != 3 || len(shown[0].GetFound()) > 2*maxReasonText {
		t.Errorf("found %d episodes, %d omitted, and a finding of %d bytes", len(shown), history.GetOmitted(), len(shown[0].GetFound()))
	}
	if shown[0].GetCleared() != nil || shown[1].GetCleared().GetSeconds() != 20 {
		t.Errorf("found %v and %v", shown[0].GetCleared(), shown[1].GetCleared())
	}
}
