package diagnose

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals/health"
)

func failedReports() []Report {
	return []Report{
		{Replica: "us-west-1", Err: status.Error(codes.DeadlineExceeded, "no answer")},
		{Replica: "us-west-2", Err: status.Error(codes.Unavailable, "connection refused")},
	}
}

// A replica that sends no report is a problem itself.
func TestExamineReportsUncheckedReplicas(t *testing.T) {
	result := healthyView().Examine(t.Context(), failedReports()).Check
	want := []finding{
		{Severity: "warning", Code: "replica-unchecked", Subject: "replica us-west-1"},
		{Severity: "warning", Code: "replica-unchecked", Subject: "replica us-west-2"},
	}
	if diff := cmp.Diff(want, findingsOf(result)); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
	for i, cause := range []string{"no answer", "connection refused"} {
		if p := result.GetProblems()[i]; !strings.Contains(p.GetFound(), cause) || !slices.Contains(result.GetChecked(), p.GetCheck()) {
			t.Errorf("expected %q under a listed examination, found %v", cause, p)
		}
	}
}

// All three replicas see two conflicts, and two replicas cannot sign for pods. Each problem is listed once, and names its replicas
// unless all have it.
func TestExamineMergesDuplicateProblems(t *testing.T) {
	region := []*View{healthyView(), healthyViewOn("us-west-1"), healthyViewOn("us-west-2")}
	for i, v := range region {
		s := serviceOf("checkout", catalog.Healthy)
		s.Conflicts = []catalog.Conflict{{Message: "ports differ"}, {Message: "types differ"}}
		v.Services = []*catalog.Service{s}
		if i > 0 {
			v.certificates().PodSigningError = errors.New("forbidden")
			v.Self.Cluster = "kube" // the problem's subject names the cluster, so it is the same on both replicas
		}
	}
	type listed struct {
		Code     string
		Replicas []string
	}
	want := []listed{
		{Code: "pods-unsigned", Replicas: []string{"us-west-1", "us-west-2"}},
		{Code: "service-conflict"},
		{Code: "service-conflict"},
	}
	for _, result := range checkOnEach(t, region...) {
		var got []listed
		for _, p := range result.GetProblems() {
			got = append(got, listed{Code: p.GetCode(), Replicas: p.GetReplicas()})
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("problems (-want +got):\n%s", diff)
		}
	}
}

// Each client causes an error and a notice with very long texts. Together they exceed MaxReport.
func TestReportIsBoundedAndKeepsTheWorstProblems(t *testing.T) {
	v := healthyView()
	long := strings.Repeat("é", 1<<20)
	v.xds().XDS = &pb.XDSServer{}
	for i := range health.MaxPerCode {
		v.xds().XDS.Clients = append(v.xds().XDS.Clients, &pb.XDSClient{
			Id:            fmt.Sprint(i, long),
			Subscriptions: []*pb.XDSSubscription{{Refused: []string{"x"}, Reason: long[:1<<14], Unknown: []string{long[:1<<14]}}},
		})
	}

	// The replica us-west-1 receives these problems in the report of another replica.
	result := healthyViewOn("us-west-1").Examine(t.Context(), []Report{reportOf(t, v)}).Check
	problems := result.GetProblems()
	if got := problems[0].GetCode(); got != "xds-refused" {
		t.Errorf("the first problem: got %q, want xds-refused", got)
	}
	note := slices.IndexFunc(problems, func(p *pb.Problem) bool { return p.GetCode() == "replica-unchecked" })
	if note < 0 || !strings.Contains(problems[note].GetFound(), "did not fit") {
		t.Errorf("expected a note that problems were left out, found %.300s", fmt.Sprint(findingsOf(result)))
	}
}

// The other replicas report only a summary of most of these problems, and have them all the same.
func TestExamineMergesTheSummariesOfOtherReplicas(t *testing.T) {
	region := []*View{healthyView(), healthyViewOn("us-west-1")}
	for _, v := range region {
		for i := range 100 {
			v.Services = append(v.Services, serviceOf(fmt.Sprint("s", i), catalog.Unhealthy))
		}
	}
	problems := checkOnEach(t, region...)[0].GetProblems()
	if last := problems[len(problems)-1]; len(problems) != health.MaxPerCode+1 || last.GetSubject() != "80 more" || last.GetReplicas() != nil {
		t.Errorf("expected one summary that all replicas have seen, found %d problems, and last %v", len(problems), last)
	}
}
