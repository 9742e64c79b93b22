package loadreport

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/peering/exchange"
)

// The summaries of other regions cover their last 10 seconds. For any other window, Top asks each region. Where a
// figure covers another period than the window, the answer says so.

// askTimeout is how long Top waits for a region before it uses the summary.
const askTimeout = 2 * time.Second

// otherRegions is the traffic that the clients of other regions have reported.
type otherRegions struct {
	loads  []*Summary
	golden []goldenSummary
	// reasons says for some regions why they do not cover the window.
	reasons map[string]string
}

// summarized returns the latest summaries.
func (s *Store) summarized() *otherRegions {
	return &otherRegions{loads: s.Summaries(), golden: s.golden.otherRegions(), reasons: map[string]string{}}
}

// lend lets Top use the connection to a source, until the result is called.
func (x *Service) lend(from exchange.Source, client loadpb.LoadExchangeClient) (takeBack func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.connected[from] = client
	return func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		if x.connected[from] == client { // otherwise the source has left and returned, and has a new poller
			delete(x.connected, from)
		}
	}
}

// askRegions returns the traffic of the other regions to a service, or to all, within a window.
func (x *Service) askRegions(ctx context.Context, service catalog.ServiceName, window time.Duration) *otherRegions {
	others := x.Store.summarized()
	if window == SummaryWindow {
		return others
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	request := &loadpb.SummaryRequest{
		Window: durationpb.New(window), Service: encodeKey(Key{Service: service}).GetService(), AcceptsDeflated: true,
	}
	answers := make([]*loadpb.SummaryResponse, len(others.loads))
	var asking sync.WaitGroup
	x.mu.Lock()
	for i, summary := range others.loads {
		if client := x.connected[exchange.Source{Region: summary.Region}]; client != nil {
			asking.Go(func() { answers[i], _ = askForSummary(ctx, client, request) })
		}
	}
	x.mu.Unlock()
	asking.Wait()
	for i, answer := range answers {
		region := others.loads[i].Region
		if answer == nil {
			others.reasons[region] = "it did not answer in time"
			continue
		}
		others.loads[i] = decodeSummary(answer, region, time.Now())
		others.golden = slices.DeleteFunc(others.golden, func(s goldenSummary) bool { return s.region == region })
		others.golden = append(others.golden, decodeGoldenSummary(answer.GetGolden(), region))
	}
	return others
}

// summaryOfWindow answers [Service.askRegions]. Its rows have only plain sums, on which no decision may rest.
func (s *Store) summaryOfWindow(r *loadpb.SummaryRequest) (*loadpb.SummaryResponse, error) {
	window := r.GetWindow().AsDuration()
	service, err := catalog.ParseServiceName(r.GetService())
	if window < RecentWindow || window > Retention || err != nil && r.GetService() != "" {
		return nil, apierror.Invalid("expected a window from 2s to 1h, and no service or NAMESPACE/NAME")
	}
	if err != nil {
		service = allServices
	}
	usage := s.read(s.loads, s.settled(service, window))
	summary := &Summary{Window: usage.To.Sub(usage.From)}
	for key, rows := range GroupBy(usage.Rows, withoutCaller) {
		summary.Rows = append(summary.Rows, SummaryRow{Key: key, Weighted: Weighted{Total: rows.Total(), Callers: len(rows)}})
	}
	slices.SortFunc(summary.Rows, func(a, b SummaryRow) int { return cmp.Compare(b.Callers, a.Callers) })
	var dropped uint64
	for _, row := range summary.Rows[min(len(summary.Rows), MaxSummaryRows):] {
		dropped += row.Total.uncovered().Requests
	}
	summary.Rows = summary.Rows[:min(len(summary.Rows), MaxSummaryRows)]
	out := encodeSummary(summary)
	out.Golden = s.summarizeGolden(service, goldenWindow(window))
	out.Golden.Dropped += dropped
	return out, nil
}

func withoutCaller(k Key) Key {
	k.Caller = ""
	return k
}

// goldenWindow rounds a window up to whole reports of golden signals.
func goldenWindow(window time.Duration) time.Duration {
	return (window + goldenInterval - 1).Truncate(goldenInterval)
}

// periods returns what the figures of each region cover, this region first.
func (x *Service) periods(window time.Duration, others *otherRegions) []*loadpb.Period {
	period := func(region string, covered time.Duration, reason string) *loadpb.Period {
		if reason == "" && covered < min(window.Truncate(time.Second), Retention-2*coarseStep) {
			reason = "the replica that answered for it has started since, and keeps reports only in memory"
		}
		return &loadpb.Period{Region: region, Covered: durationpb.New(covered.Truncate(time.Second)), Reason: reason}
	}
	_, _, begin, end := x.Store.period(x.Store.settled(allServices, window))
	all := []*loadpb.Period{period(x.Region, end.Sub(begin), "")}
	for _, summary := range others.loads {
		all = append(all, period(summary.Region, summary.Window, others.reasons[summary.Region]))
	}
	return all
}
