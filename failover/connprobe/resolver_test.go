package connprobe

import (
	"strings"
	"testing"

	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/internal/problem"
)

func TestResolverReportAdvisesByTheCause(t *testing.T) {
	down := Findings{&connprobepb.Report{Gaps: []string{nothingTried + " from west"}}}
	up := Findings{&connprobepb.Report{}}
	for name, c := range map[string]struct {
		replicas Findings
		report   ResolverReport
		code     *problem.Kind
		action   string
	}{
		"slow":                     {up, ResolverReport{Uncached: timedOut}, codeResolver, "dns config"},
		"slow without replicas":    {down, ResolverReport{Uncached: timedOut}, codeDNSUnreachable, "repair those replicas"},
		"silent without replicas":  {down, ResolverReport{Forwarding: timedOut}, codeDNSUnreachable, "repair those replicas"},
		"a TTL without replicas":   {down, ResolverReport{AnsweredTTL: 30}, codeResolver, "dns config"},
		"listens only on loopback": {up, ResolverReport{Forwarding: refused}, codeDNSUnreachable, "set interface"},
		"denies this machine":      {up, ResolverReport{Forwarding: answeredRefused}, codeDNSUnreachable, "access-control"},
	} {
		c.report.MayLackReplicas = c.replicas.LacksNameServers()
		found := c.report.Examine(nil)
		if len(found) != 1 || found[0].Code != c.code || !strings.Contains(found[0].Action, c.action) {
			t.Errorf("%s: found %+v", name, found)
		}
	}
}

func TestFindingsBlameTheZoneForREFUSED(t *testing.T) {
	for failure, want := range map[string]string{answeredRefused: "set the same zone", timedOut: "open that port"} {
		query := &connprobepb.Query{From: "b", By: "b0", Region: "a", Replica: "a0", Failure: failure}
		found := Findings{&connprobepb.Report{Queries: []*connprobepb.Query{query}}}.Examine(nil)
		if len(found) != 1 || !strings.HasPrefix(found[0].Action, want) {
			t.Errorf("%s: found %+v", failure, found)
		}
	}
}
