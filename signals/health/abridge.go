package health

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
)

const (
	// MaxPerCode is how many problems of one code and severity are listed one by one, in all or beneath one cause.
	MaxPerCode = 20
	// MaxCombined limits how many of the others contribute to the scope of their summary.
	MaxCombined = 200
	// moreSuffix follows a number in the subject of a summary.
	moreSuffix = " more"
)

func isSummary(p *pb.Problem) bool { return strings.HasSuffix(p.GetSubject(), moreSuffix) }

// Abridge returns copies of the problems in the order of [CausesFirst], with a summary in place of each long list of alike ones.
// The effects of summarized causes follow the summary.
func Abridge(problems []*pb.Problem) (out []*pb.Problem) {
	var causes []*pb.Problem
	effects := map[*pb.Problem][]*pb.Problem{}
	for _, g := range ByCause(problems) {
		causes = append(causes, g.Cause)
		effects[g.Cause] = g.Effects
	}
	for _, line := range Lines(causes) {
		cause := Summarize(line)
		out = append(out, cause)
		for _, alike := range Lines(lists.FlatMap(line, func(p *pb.Problem) []*pb.Problem { return effects[p] })) {
			effect := Summarize(alike)
			effect.CausedBy = Label(cause)
			out = append(out, effect)
		}
	}
	return out
}

// Lines gives the first [MaxPerCode] problems of each code and severity a line of their own, and the others one line together.
func Lines(problems []*pb.Problem) (lines [][]*pb.Problem) {
	positions := map[[2]string][]int{}
	for _, p := range problems {
		key := [2]string{p.GetCode(), p.GetSeverity()}
		switch at := positions[key]; {
		case isSummary(p): // it is from another replica, and cannot be counted again
			lines = append(lines, []*pb.Problem{p})
		case len(at) > MaxPerCode:
			lines[at[MaxPerCode]] = append(lines[at[MaxPerCode]], p)
		default:
			positions[key] = append(at, len(lines))
			lines = append(lines, []*pb.Problem{p})
		}
	}
	return lines
}

// Summarize returns a new problem that stands for those of one line.
func Summarize(line []*pb.Problem) *pb.Problem {
	sum := proto.CloneOf(line[0])
	if len(line) == 1 {
		return sum
	}
	union := func(names func(*pb.Problem) []string) []string {
		return slices.Compact(slices.Sorted(slices.Values(lists.FlatMap(line[:min(len(line), MaxCombined)], names))))
	}
	sum.Found = "the same problem in " + sum.GetSubject() + " and others"
	sum.Subject = fmt.Sprint(len(line), moreSuffix)
	sum.Since = nil
	sum.Services = union((*pb.Problem).GetServices)
	sum.Regions = union((*pb.Problem).GetRegions)
	sum.Clusters = union((*pb.Problem).GetClusters)
	sum.Objects = union((*pb.Problem).GetObjects)
	return sum
}
