package loadreport

import (
	"cmp"
	"context"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/wait"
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
	retryOldAfter  = 30 * time.Second // a replica whose release has no load reports
	requestTimeout = 3 * time.Second
)

// Members lists the replicas of the federation.
type Members interface {
	Siblings() []catalog.Replica
	Others() []string
	Of(region string) []catalog.Replica
}

// Config is what an [Exchange] works with.
type Config struct {
	Store               *Store
	Region, TrustDomain string
	Members             Members
	// Dial opens a dedicated connection. Polling a replica that is down would keep a shared
	// connection in backoff, and so delay other calls after the replica returns.
	Dial    func(context.Context, catalog.Replica) (grpc.ClientConnInterface, io.Closer, error)
	Metrics prometheus.Registerer
	// Names lets Top say why an answer is empty. It may be nil.
	Names Names
}

// Exchange fills a store with the reports of this replica's clients, those of the region's other
// replicas, and the summaries of the other regions. It serves the gRPC services of package loadpb.
type Exchange struct {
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

	summary cached[*loadpb.SummaryResponse]

	mu   sync.Mutex
	gaps map[source]string
	// withoutGolden has the sources that answer, but run a release without golden signals.
	withoutGolden map[source]bool
	// withoutSaturation is the same for the replicas of this region and saturation.
	withoutSaturation map[source]bool
	// connected has the client with which each source is being polled.
	connected map[source]loadpb.LoadExchangeClient
}

// source is a replica of this region, or another region if the replica is empty.
type source struct{ region, replica string }

// NewExchange returns an exchange that is ready to [Exchange.Run].
func NewExchange(c Config) *Exchange {
	journaled := &arrivals{}
	return &Exchange{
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
		gaps:              map[source]string{},
		withoutGolden:     map[source]bool{},
		withoutSaturation: map[source]bool{},
		connected:         map[source]loadpb.LoadExchangeClient{},
	}
}

// Receive counts one report of a client of this replica. invalid is the number of its entries
// that were ignored. Receive may change rows.
func (x *Exchange) Receive(rows Rows, invalid int) {
	now, all := time.Now(), len(rows)
	rows = x.Store.admit(x.Store.loads, now, rows)
	x.journal.addEach(now, len(rows), rows.entry)
	x.metrics.count(now, rows, invalid, all-len(rows))
}

// ReceiveGolden counts the golden signals that one Envoy has sent to this replica. It keeps the
// strings of the keys, but no other memory of the report. It may change the report's rows.
func (x *Exchange) ReceiveGolden(report signals.Report) {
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
func (x *Exchange) Reports(ctx context.Context, r *loadpb.ReportsRequest) (*loadpb.ReportsResponse, error) {
	if mayHold(ctx) {
		arrived := x.journaled.next()
		if unread := x.unread(r); hasBatches(unread) {
			return unread, nil
		}
		x.hold(ctx, arrived)
	}
	return x.unread(r), nil
}

func (x *Exchange) unread(r *loadpb.ReportsRequest) *loadpb.ReportsResponse {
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
func (x *Exchange) Summary(ctx context.Context, r *loadpb.SummaryRequest) (*loadpb.SummaryResponse, error) {
	answer, err := x.plainSummary(ctx, r)
	if err != nil || !r.GetAcceptsDeflated() {
		return answer, err
	}
	return deflate(answer)
}

func (x *Exchange) plainSummary(ctx context.Context, r *loadpb.SummaryRequest) (*loadpb.SummaryResponse, error) {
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

func (x *Exchange) loadSummary() *loadpb.SummaryResponse {
	return x.summary.get(summaryReuse, func() *loadpb.SummaryResponse { return encodeSummary(x.Store.Summarize(x.Region)) })
}

// Run polls each other replica of the region, and each other region, until ctx ends.
func (x *Exchange) Run(ctx context.Context) error {
	defer close(x.stopped)
	var pollers sync.WaitGroup
	defer pollers.Wait()
	running := map[source]context.CancelFunc{}
	// A cursor outlives its poller. Otherwise a replica that is briefly missing from the list of
	// members would send its journal again.
	copiers := map[source]*copier{}
	for ctx.Err() == nil {
		wanted := x.sources()
		for from, stop := range running {
			if !wanted[from] {
				stop()
				delete(running, from)
			}
		}
		maps.DeleteFunc(copiers, func(from source, c *copier) bool { return !wanted[from] && c.idle() })
		for from := range wanted {
			if running[from] != nil {
				continue
			}
			ask := x.summaryOf(from.region)
			if from.replica != "" {
				copiers[from] = cmp.Or(copiers[from], &copier{exchange: x, from: from, goldenCursor: &loadpb.Cursor{}, saturationCursor: &loadpb.Cursor{}})
				ask = copiers[from].copy
			}
			polling, stop := context.WithCancel(ctx)
			running[from] = stop
			pollers.Go(func() { x.poll(polling, from, ask) })
		}
		wait.Poll(ctx, time.Second)
	}
	return nil
}

func (x *Exchange) sources() map[source]bool {
	all := map[source]bool{}
	for _, r := range x.Members.Siblings() {
		all[source{x.Region, r.Name}] = true
	}
	for _, region := range x.Members.Others() {
		all[source{region: region}] = true
	}
	return all
}

// askFunc makes one request. It returns how long to wait before the next, and whether the source is
// idle, and so may hold that request.
type askFunc func(context.Context, loadpb.LoadExchangeClient) (pause time.Duration, idle bool, err error)

// poll asks one source until ctx ends. After a failure it tries the source's next address or replica.
func (x *Exchange) poll(ctx context.Context, from source, ask askFunc) {
	defer x.noteGap(from, nil)
	defer x.noteGolden(from, true)
	defer x.noteSaturation(from, true)
	for turn, failures := rand.IntN(1<<16), 0; ctx.Err() == nil; turn++ {
		replicas := x.Members.Of(from.region)
		if from.replica != "" {
			replicas = slices.DeleteFunc(x.Members.Siblings(), func(r catalog.Replica) bool { return r.Name != from.replica })
		}
		err := status.Error(codes.Unavailable, "no address is known")
		if len(replicas) > 0 {
			err = x.askUntilFailure(ctx, replicas[turn%len(replicas)], from, ask)
		}
		x.noteGap(from, err)
		if failures++; failures < len(replicas) {
			continue
		}
		failures = 0
		if status.Code(err) == codes.Unimplemented {
			wait.For(ctx, retryOldAfter)
		} else {
			wait.For(ctx, retryAfter)
		}
	}
}

func (x *Exchange) askUntilFailure(ctx context.Context, replica catalog.Replica, from source, ask askFunc) error {
	conn, closer, err := x.Dial(ctx, replica)
	if err != nil {
		return err
	}
	defer closer.Close()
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
	exchange *Exchange
	from     source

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
	store := c.exchange.Store
	if c.cursor != nil && c.cursor.GetRun() != r.GetCursor().GetRun() {
		store.Interrupt(time.Now())
	}
	c.cursor = r.GetCursor()
	c.goldenCursor = cmp.Or(r.GetGolden().GetCursor(), &loadpb.Cursor{})
	c.exchange.noteGolden(c.from, r.GetGolden() != nil)
	c.saturationCursor = cmp.Or(r.GetSaturation().GetCursor(), &loadpb.Cursor{})
	c.exchange.noteSaturation(c.from, r.GetSaturation() != nil)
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

func (x *Exchange) summaryOf(region string) askFunc {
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
		x.noteGolden(source{region: region}, r.GetGolden() != nil)
		x.Store.golden.setSummary(region, r.GetGolden())
		idle := len(r.GetRows()) == 0 && (r.GetGolden() == nil || r.GetGolden().GetIdle())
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
func (x *Exchange) noteGap(from source, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, known := x.gaps[from]; err != nil && !known && from.replica != "" {
		x.Store.Interrupt(time.Now())
	}
	switch {
	case err == nil:
		delete(x.gaps, from)
	case status.Code(err) == codes.Unimplemented:
		x.gaps[from] = "runs a release without load reports"
	default:
		x.gaps[from] = "does not answer: " + status.Convert(err).Message()
	}
}

// noteGolden records whether the release of a source has golden signals.
func (x *Exchange) noteGolden(from source, has bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if has {
		delete(x.withoutGolden, from)
	} else {
		x.withoutGolden[from] = true
	}
}

// Gaps lists the replicas of this region, and the other regions, whose reports are missing now.
func (x *Exchange) Gaps() (gaps []*loadpb.Gap) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for from, reason := range x.gaps {
		gaps = append(gaps, &loadpb.Gap{Region: from.region, Replica: from.replica, Reason: reason})
	}
	for from := range x.withoutGolden {
		if x.gaps[from] == "" {
			const reason = "runs a release without golden signals"
			gaps = append(gaps, &loadpb.Gap{Region: from.region, Replica: from.replica, Reason: reason, Partial: true})
		}
	}
	slices.SortFunc(gaps, func(a, b *loadpb.Gap) int {
		return cmp.Or(strings.Compare(a.GetRegion(), b.GetRegion()), strings.Compare(a.GetReplica(), b.GetReplica()))
	})
	return gaps
}
