package diagnose

import (
	"strings"
	"testing"
	"time"
)

func TestANewReplicaDoesNotReportALostQuorum(t *testing.T) {
	for _, tt := range []struct {
		name   string
		voters int
		uptime time.Duration
		want   string
	}{
		{"it has just joined", 0, time.Second, ""},
		{"the leader does not reach it", 0, time.Minute, "no-leader: no leader has contacted replica us-west-0 since it joined"},
		{"it founds the region", 1, time.Second, "no-leader: no leader; 1 of 1 voters answer"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := healthyView()
			v.Started, v.Members = noon.Add(-tt.uptime), nil
			v.Stats.Leader, v.Stats.Servers = "", v.Stats.Servers[:tt.voters]
			var found []string
			for _, p := range v.checkRaft() {
				found = append(found, p.Code.String()+": "+p.Found)
			}
			if got := strings.Join(found, "\n"); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
