package whatif

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/whatifpb"
)

// Ask requests an analysis from a replica. The command line and the web page both use it, so that they show the same verdicts.
func Ask(ctx context.Context, conn grpc.ClientConnInterface, r *whatifpb.AnalyzeRequest) (*whatifpb.Analysis, error) {
	analysis, err := whatifpb.NewWhatIfClient(conn).Analyze(ctx, r)
	// A replica of release 0.7 answers "ok" in place of "unknown", but sends the doubts.
	for _, loss := range slices.Concat(analysis.GetLosses(), analysis.GetOtherLosses()) {
		markUnknown(loss)
	}
	return analysis, err
}

// markUnknown changes the verdict of a loss for which no harm was found, but which is not proven to be harmless.
func markUnknown(loss *whatifpb.Loss) {
	if loss.GetVerdict() == OK && (loss.GetUnknownCount() > 0 || loss.GetAlreadyDown()) {
		loss.Verdict = Unknown
	}
}
