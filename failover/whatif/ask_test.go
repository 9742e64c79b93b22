package whatif

import (
	"context"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/test/support/must"
)

// answering is a connection to a replica that always gives the same analysis.
type answering struct {
	grpc.ClientConnInterface
	analysis *whatifpb.Analysis
}

func (a answering) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	proto.Merge(reply.(proto.Message), a.analysis)
	return nil
}

// The answer is that of release 0.7, which has "ok" for every loss that does no known harm.
func TestAskNeverReturnsOKForALossInDoubt(t *testing.T) {
	replica := answering{analysis: &whatifpb.Analysis{
		Losses:      []*whatifpb.Loss{{Verdict: OK}, {Verdict: OK, UnknownCount: 1}, {Verdict: Broken, UnknownCount: 1}},
		OtherLosses: []*whatifpb.Loss{{Verdict: OK, AlreadyDown: true}},
	}}
	analysis := must.Get(Ask(t.Context(), replica, &whatifpb.AnalyzeRequest{}))
	var got []string
	for _, loss := range slices.Concat(analysis.GetLosses(), analysis.GetOtherLosses()) {
		got = append(got, loss.GetVerdict())
	}
	if diff := cmp.Diff([]string{OK, Unknown, Broken, Unknown}, got); diff != "" {
		t.Errorf("verdicts (-want +got):\n%s", diff)
	}
}
