package preview

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/membership"
)

// The limits of an answer, and of the merged list.
const (
	maxCalls = 500
	maxLines = 30
	// maxText limits each text of another replica, in bytes.
	maxText = 800
)

// merge combines the replies. With needsAllAnswers, a cluster or a region of which no replica has answered is an obstacle.
func merge(replies []membership.Reply[*kindspb.Preview], regions []string, needsAllAnswers bool) *kindspb.Preview {
	out := &kindspb.Preview{}
	answered := map[string]bool{}
	asked := map[string]bool{}
	for _, r := range replies {
		asked[r.Replica.Region] = true
		answered[r.Replica.Cluster] = answered[r.Replica.Cluster] || r.Err == nil
	}
	var unanswered []string
	for _, r := range replies {
		who := fmt.Sprintf("replica %s of cluster %s in region %s", r.Replica.Name, r.Replica.Cluster, r.Replica.Region)
		switch line := fmt.Sprintf("%s did not answer, so its calls are unknown: %.200s", who, status.Convert(r.Err).Message()); {
		case r.Err != nil && answered[r.Replica.Cluster]:
			out.Unknown = append(out.Unknown, line)
		case r.Err != nil:
			unanswered = append(unanswered, line)
		default:
			out.Calls = append(out.Calls, clipped(r.Answer.GetCalls())...)
			out.MoreCalls = out.MoreCalls || r.Answer.GetMoreCalls()
			out.Problems = appendNew(out.Problems, r.Answer.GetProblems())
			out.Unknown = appendNew(out.Unknown, r.Answer.GetUnknown())
		}
	}
	for _, region := range regions {
		if !asked[region] {
			unanswered = append(unanswered, "no replica of region "+region+" is known, so its calls are unknown")
		}
	}
	if needsAllAnswers {
		out.Problems = append(unanswered, out.Problems...)
	} else {
		out.Unknown = append(unanswered, out.Unknown...)
	}
	out.Problems = brief.Most(out.Problems, maxLines)
	out.Unknown = brief.Most(out.Unknown, maxLines)
	condense(out)
	return out
}

// condense lists each call once, although all replicas of a region know it. The certain ones come first, and then the busiest.
func condense(p *kindspb.Preview) {
	slices.SortStableFunc(p.Calls, func(a, b *kindspb.RefusedCall) int {
		uncertain := func(c *kindspb.RefusedCall) int { return min(1, len(c.GetCondition())) }
		return cmp.Or(uncertain(a)-uncertain(b), cmp.Compare(b.GetPerSecond(), a.GetPerSecond()), cmp.Compare(a.GetCaller(), b.GetCaller()))
	})
	seen := map[[5]string]bool{}
	p.Calls = slices.DeleteFunc(p.Calls, func(c *kindspb.RefusedCall) bool {
		key := [...]string{c.GetCaller(), c.GetRegion(), c.GetService(), c.GetCluster(), c.GetUnit()}
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
	p.MoreCalls = p.MoreCalls || len(p.Calls) > maxCalls
	p.Calls = p.Calls[:min(len(p.Calls), maxCalls)]
}

func clipped(calls []*kindspb.RefusedCall) []*kindspb.RefusedCall {
	calls = calls[:min(len(calls), maxCalls)]
	for _, c := range calls {
		for _, text := range []*string{&c.Caller, &c.Region, &c.Service, &c.Cluster, &c.Unit, &c.Reason, &c.Condition} {
			*text = brief.Clip(*text, maxText, "...")
		}
	}
	return calls
}

func appendNew(lines, more []string) []string {
	for _, line := range more[:min(len(more), maxLines+1)] {
		if line = brief.Clip(line, maxText, "..."); !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines
}
