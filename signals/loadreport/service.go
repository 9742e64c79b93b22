package loadreport

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/signals"
)

// How often a replica asks the others. Only failover on errors needs fresh summaries; see [Store.WantFreshSummaries].
const (
	reportsEvery      = 250 * time.Millisecond
	freshSummaryEvery = 500 * time.Millisecond
	summaryEvery      = 2 * time.Second
	// summaryReuse is how long one computed summary answers all callers.
	summaryReuse   = 100 * time.Millisecond
	retryAfter     = 2 * time.Second
	requestTimeout = 3 * time.Second
)

// Config is what a [Service] works with.
type Config struct {
	Store               *Store
	Region, TrustDomain string
	Members             exchange.Members
	Dial                exchange.Dial
	Metrics             prometheus.Registerer
	// Names lets Top say why an answer is empty. It may be nil.
	Names Names
}

// Service fills a store with the reports of this replica's clients, those of the region's other
// replicas, and the summaries of the other regions. It serves the gRPC services of package loadpb.
type Service struct {
	Config
	loadpb.UnimplementedLoadServer
	loadpb.UnimplementedLoadExchangeServer
	journal           *journal[Key, Counts]
	goldenJournal     *journal[goldenKey, packed]
	saturationJournal *journal[Key, packed]
	journaled         *arrivals // of all journals
	metrics           *metrics
	goldenMetrics     *goldenMetrics
	saturationMetrics *saturationMetrics
	stopped           chan struct{} // closed when Run ends
	entryBuffers      sync.Pool     // for ReceiveGolden
	copiers           sync.Map      // a *copier for each other replica of the region

	summary cached[*loadpb.SummaryResponse]

	mu   sync.Mutex
	gaps map[exchange.Source]string
	// connected has the client with which each source is being polled.
	connected map[exchange.Source]loadpb.LoadExchangeClient
}

// NewService returns a service that is ready to [Service.Run].
func NewService(c Config) *Service {
	journaled := &arrivals{}
	return &Service{
		Config:            c,
		journal:           newLoadJournal(journaled),
		goldenJournal:     newGoldenJournal(journaled),
		saturationJournal: newSaturationJournal(journaled),
		journaled:         journaled,
		metrics:           newMetrics(c.Metrics, c.Store),
		goldenMetrics:     newGoldenMetrics(c.Metrics, c.Store),
		saturationMetrics: newSaturationMetrics(c.Metrics, c.Store),
		stopped:           make(chan struct{}),
		entryBuffers:      sync.Pool{New: func() any { return new([]entry[goldenKey, packed]) }},
		gaps:              map[exchange.Source]string{},
		connected:         map[exchange.Source]loadpb.LoadExchangeClient{},
	}
}

// Receive counts one report of a client of this replica. invalid is the number of its entries
// that were ignored. Receive may change rows.
func (x *Service) Receive(rows Rows, invalid int) {
	now, all := time.Now(), len(rows)
	rows = x.Store.admit(x.Store.loads, now, rows)
	x.journal.addEach(now, len(rows), rows.entry)
	x.metrics.count(now, rows, invalid, all-len(rows))
}

// ReceiveGolden counts the golden signals that one Envoy has sent to this replica. It keeps the
// strings of the keys, but no other memory of the report. It may change the report's rows.
func (x *Service) ReceiveGolden(report signals.Report) {
	now := time.Now()
	ofRoutes := x.Store.golden.prepareRoutes(&report)
	buffer := x.entryBuffers.Get().(*[]entry[goldenKey, packed])
	defer x.entryBuffers.Put(buffer)
	rows, entries := prepare(report, *buffer)
	entries = append(entries, ofRoutes...)
	*buffer = entries[:0]
	x.Store.admitGolden(now, entries)
	x.goldenJournal.add(now, entries)
	x.goldenMetrics.count(now, report.Caller, rows, report.Ignored+len(report.Rows)-len(rows))
	x.ReceiveSaturation(report.Caller, report.ClientRegion, false, report.Saturation)
	x.receiveOverflows(rows)
}

// Reports implements [loadpb.LoadExchangeServer].
func (x *Service) Reports(ctx context.Context, r *loadpb.ReportsRequest) (*loadpb.ReportsResponse, error) {
	if mayHold(ctx) {
		arrived := x.journaled.next()
		if unread := x.unread(r); hasBatches(unread) {
			return unread, nil
		}
		x.hold(ctx, arrived)
	}
	return x.unread(r), nil
}

func (x *Service) unread(r *loadpb.ReportsRequest) *loadpb.ReportsResponse {
	now := time.Now()
	batches, cursor, more := x.journal.after(r.GetAfter(), now)
	out := &loadpb.ReportsResponse{Batches: encodeBatches(batches, now), Cursor: cursor, More: more}
	if r.GetGoldenAfter() != nil {
		batches, cursor, more := x.goldenJournal.after(r.GetGoldenAfter(), now)
		out.Golden = &loadpb.GoldenReports{Batches: encodeGoldenBatches(batches, now), Cursor: cursor, More: more}
	}
	if r.GetSaturationAfter() != nil {
		batches, cursor, more := x.saturationJournal.after(r.GetSaturationAfter(), now)
		out.Saturation = &loadpb.GoldenReports{Batches: encodeSaturationBatches(batches, now), Cursor: cursor, More: more}
	}
	return out
}

func hasBatches(r *loadpb.ReportsResponse) bool {
	return len(r.GetBatches())+len(r.GetGolden().GetBatches())+len(r.GetSaturation().GetBatches()) > 0
}

// Summary implements [loadpb.LoadExchangeServer].
func (x *Service) Summary(ctx context.Context, r *loadpb.SummaryRequest) (*loadpb.SummaryResponse, error) {
	answer, err := x.plainSummary(ctx, r)
	if err != nil || !r.GetAcceptsDeflated() {
		return answer, err
	}
	return deflate(answer)
}

func (x *Service) plainSummary(ctx context.Context, r *loadpb.SummaryRequest) (*loadpb.SummaryResponse, error) {
	if r.GetWindow() != nil {
		return x.Store.summaryOfWindow(r)
	}
	withGolden := r != nil && r.GoldenVersion != nil
	if mayHold(ctx) {
		arrived := x.Store.arrivals.next()
		if (!withGolden || x.Store.golden.idle()) && len(x.Store.Summarize(x.Region).Rows) == 0 {
			x.hold(ctx, arrived)
		}
	}
	load := x.loadSummary()
	out := &loadpb.SummaryResponse{Window: load.GetWindow(), Rows: load.GetRows()}
	if withGolden {
		out.Golden = x.Store.goldenSummarySince(r.GetGoldenVersion())
	}
	return out, nil
}

func (x *Service) loadSummary() *loadpb.SummaryResponse {
	return x.summary.get(summaryReuse, func() *loadpb.SummaryResponse { return encodeSummary(x.Store.Summarize(x.Region)) })
}

// Run polls each other replica of the region, and each other region, until ctx ends.
func (x *Service) Run(ctx context.Context) error {
	defer close(x.stopped)
	var pollers exchange.Pollers
	defer pollers.Wait()
	for ctx.Err() == nil {
		sources := exchange.Replicas(x.Members.Siblings())
		for _, region := range x.Members.Others() {
			sources = append(sources, exchange.Source{Region: region})
		}
		pollers.Keep(ctx, sources, x.poll)
		x.forgetCopiers(sources) // after Keep has ended the requests of former sources, which hold their copiers' locks
		wait.Poll(ctx, time.Second)
	}
	return nil
}

// copierOf returns the copier of a replica's journal. Its cursor outlives its poller. Otherwise a replica that is briefly missing
// from the list of members would send its journal again.
func (x *Service) copierOf(from exchange.Source) *copier {
	fresh := &copier{store: x.Store, goldenCursor: &loadpb.Cursor{}, saturationCursor: &loadpb.Cursor{}}
	c, _ := x.copiers.LoadOrStore(from, fresh)
	return c.(*copier)
}

func (x *Service) forgetCopiers(except []exchange.Source) {
	for from, c := range x.copiers.Range {
		if !slices.Contains(except, from.(exchange.Source)) && c.(*copier).idle() {
			x.copiers.Delete(from)
		}
	}
}

// askFunc makes one request. It returns how long to wait before the next, and whether the source is
// idle, and so may hold that request.
type askFunc func(context.Context, loadpb.LoadExchangeClient) (pause time.Duration, idle bool, err error)

// poll asks one source until ctx ends. After a failure it tries the source's next address or replica.
func (x *Service) poll(ctx context.Context, from exchange.Source) {
	defer x.noteGap(from, nil)
	ask := x.summaryOf(from.Region)
	if !from.IsRegion() {
		ask = x.copierOf(from).copy
	}
	poll := func(conn grpc.ClientConnInterface) error { return x.askUntilFailure(ctx, conn, from, ask) }
	for ctx.Err() == nil {
		exchange.Poll(ctx, x.Dial, from.Among(x.Members.Of(from.Region)), poll, func(err error) { x.noteGap(from, err) })
		wait.For(ctx, retryAfter)
	}
}

func (x *Service) askUntilFailure(ctx context.Context, conn grpc.ClientConnInterface, from exchange.Source, ask askFunc) error {
	client := loadpb.NewLoadExchangeClient(conn)
	defer x.lend(from, client)()
	for timeout := requestTimeout; ; {
		one, cancel := context.WithTimeout(ctx, timeout)
		pause, idle, err := ask(one, client)
		cancel()
		if err != nil {
			return err
		}
		if x.noteGap(from, nil); !wait.For(ctx, pause) {
			return ctx.Err()
		}
		timeout = requestTimeout
		if idle {
			timeout = holdTimeout
		}
	}
}

// copier copies the journal of one other replica.
type copier struct {
	store *Store

	mu               sync.Mutex
	cursor           *loadpb.Cursor
	goldenCursor     *loadpb.Cursor
	saturationCursor *loadpb.Cursor
	lastReport       time.Time
}

func (c *copier) copy(ctx context.Context, client loadpb.LoadExchangeClient) (time.Duration, bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, err := client.Reports(ctx, &loadpb.ReportsRequest{After: c.cursor, GoldenAfter: c.goldenCursor, SaturationAfter: c.saturationCursor})
	if err != nil {
		return 0, false, err
	}
	store := c.store
	if c.cursor != nil && c.cursor.GetRun() != r.GetCursor().GetRun() {
		store.Interrupt(time.Now())
	}
	c.cursor = r.GetCursor()
	c.goldenCursor = cmp.Or(r.GetGolden().GetCursor(), &loadpb.Cursor{})
	c.saturationCursor = cmp.Or(r.GetSaturation().GetCursor(), &loadpb.Cursor{})
	if hasBatches(r) {
		c.lastReport = time.Now()
		store.addBatches(r.GetBatches(), c.lastReport)
		store.addGoldenBatches(r.GetGolden().GetBatches(), c.lastReport)
		store.addSaturationBatches(r.GetSaturation().GetBatches(), c.lastReport)
	}
	if r.GetMore() || r.GetGolden().GetMore() || r.GetSaturation().GetMore() {
		return time.Millisecond, false, nil
	}
	return reportsEvery, time.Since(c.lastReport) > journalFor, nil
}

// idle reports whether the other replica's journal no longer holds anything that was copied.
func (c *copier) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.lastReport) > journalFor
}

func (x *Service) summaryOf(region string) askFunc {
	var due time.Time // of the next request, unless a fresh summary is wanted sooner
	return func(ctx context.Context, client loadpb.LoadExchangeClient) (time.Duration, bool, error) {
		if time.Now().Before(due) && !x.Store.wantsFresh.Load() {
			return freshSummaryEvery, false, nil
		}
		due = time.Time{}
		asked, held := time.Now(), mayHold(ctx)
		r, err := askForSummary(ctx, client, &loadpb.SummaryRequest{GoldenVersion: new(x.Store.golden.versionOf(region)), AcceptsDeflated: true})
		if err != nil {
			x.Store.dropEmptySummary(region)
			return 0, false, err
		}
		x.Store.golden.setSummary(region, r.GetGolden())
		idle := len(r.GetRows()) == 0 && r.GetGolden().GetIdle()
		if held && !idle { // the age of these rows is unknown
			return time.Millisecond, false, nil
		} else if held {
			asked = time.Now()
		}
		x.Store.SetSummary(decodeSummary(r, region, asked.Add(-summaryReuse)))
		if !idle {
			due = asked.Add(summaryEvery)
		}
		return freshSummaryEvery, idle, nil
	}
}

// noteGap records why a source is missing, or with a nil error that it is not.
func (x *Service) noteGap(from exchange.Source, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, known := x.gaps[from]; err != nil && !known && !from.IsRegion() {
		x.Store.Interrupt(time.Now())
	}
	if err == nil {
		delete(x.gaps, from)
	} else {
		x.gaps[from] = "does not answer: " + status.Convert(err).Message()
	}
}

// Gaps lists the replicas of this region, and the other regions, whose reports are missing now.
func (x *Service) Gaps() (gaps []*loadpb.Gap) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for from, reason := range x.gaps {
		gaps = append(gaps, &loadpb.Gap{Region: from.Region, Replica: from.Replica, Reason: reason})
	}
	slices.SortFunc(gaps, func(a, b *loadpb.Gap) int {
		return cmp.Or(strings.Compare(a.GetRegion(), b.GetRegion()), strings.Compare(a.GetReplica(), b.GetReplica()))
	})
	return gaps
}
