package strictmtls

import (
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/plaintextpb"
)

func TestOnlyAClusterWithSidecarsOfWhichNothingIsKnownIsAnObstacle(t *testing.T) {
	watched := func(name string, d time.Duration, callers ...*plaintextpb.Caller) reply {
		response := &plaintextpb.SurveyResponse{HasSidecars: true, Watched: durationpb.New(d), Callers: callers}
		return reply{replica: catalog.Replica{Name: name, Cluster: "west"}, SurveyResponse: response}
	}
	down := func(cluster string) reply {
		return reply{replica: catalog.Replica{Name: "x", Cluster: cluster}, err: errors.New("timeout")}
	}
	caller := func(age time.Duration) *plaintextpb.Caller {
		return &plaintextpb.Caller{Address: "10.0.0.1", Port: 80, Age: durationpb.New(age)}
	}
	for name, c := range map[string]struct {
		replies                 []reply
		exporter, obstacle, gap string
	}{
		"all is known":           {replies: []reply{watched("a", time.Hour)}},
		"there are no sidecars":  {replies: []reply{down("east")}},
		"another replica knows":  {replies: []reply{watched("a", time.Hour), down("west")}, gap: "replica x in cluster west could not be asked"},
		"an unrelated cluster":   {replies: []reply{watched("a", time.Hour), down("east")}, gap: "replica x in cluster east could not be asked"},
		"an exporting cluster":   {replies: []reply{down("east")}, exporter: "east", obstacle: "replica x in cluster east could not be asked"},
		"a replica just started": {replies: []reply{watched("a", 10500*time.Millisecond)}, obstacle: "for another 30s"},
		"a young replica":        {replies: []reply{watched("a", time.Minute)}, gap: "only the last 1m0s"},
		"one caller at two replicas": {
			replies:  []reply{watched("a", time.Hour, caller(time.Minute)), watched("b", time.Hour, caller(time.Second))},
			obstacle: "address 10.0.0.1 called port 80 in cluster west in plaintext, last seen 1s ago",
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSidecars := map[string]bool{}
			if c.exporter != "" {
				withSidecars[c.exporter] = true
			}
			report := newReport(c.replies, withSidecars, DefaultWindow)
			is := func(lines []string, want string) bool {
				return want == "" && len(lines) == 0 || want != "" && len(lines) == 1 && strings.Contains(lines[0], want)
			}
			if !is(report.Obstacles, c.obstacle) || !is(report.Gaps, c.gap) {
				t.Errorf("got %q, want the obstacle %q and the gap %q", report, c.obstacle, c.gap)
			}
		})
	}
}
