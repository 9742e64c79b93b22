package taprelay

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/telemetry/tap"
)

// startTimeout is how long the first response waits for the replicas.
const startTimeout = 2 * time.Second

// event is a response of a replica, or without one the end of its stream.
type event struct {
	replica  string
	response *tappb.WatchResponse
	err      error
}

// merger makes one stream of those of all replicas.
type merger struct {
	request *tappb.WatchRequest
	send    func(*tappb.WatchResponse) error
	limit   *rate.Limiter
	self    string

	running int
	// awaited are the replicas that have not answered yet.
	awaited map[string]bool
	// samples has the sampling rate of each replica that has lowered it, and told is the lowest as last sent.
	samples map[string]float64
	told    float64
	// next is the response that is being collected. It has a start until it is first sent.
	next *tappb.WatchResponse
}

// newMerger takes the own replica first.
func newMerger(r *tappb.WatchRequest, replicas []catalog.Replica, send func(*tappb.WatchResponse) error) *merger {
	m := &merger{
		request: r,
		send:    send,
		limit:   tap.NewLimiter(r),
		self:    nameOf(replicas[0]),
		running: len(replicas),
		awaited: map[string]bool{},
		samples: map[string]float64{},
		told:    100,
		next:    &tappb.WatchResponse{Start: &tappb.Start{}},
	}
	for _, replica := range replicas {
		m.awaited[nameOf(replica)] = true
	}
	return m
}

// run works until every stream has ended, or ctx does.
func (m *merger) run(ctx context.Context, events <-chan event) error {
	late := time.After(startTimeout)
	for m.running > 0 {
		select {
		case <-ctx.Done():
			return nil
		case <-late:
			for _, replica := range slices.Sorted(maps.Keys(m.awaited)) {
				m.addGap(replica, "it has not answered yet")
			}
			clear(m.awaited)
		case e := <-events:
			if e.err != nil && e.replica == m.self {
				return e.err
			}
			m.add(e)
		}
		if len(m.awaited) > 0 {
			continue
		}
		if err := m.flush(); err != nil {
			return err
		}
	}
	return nil
}

func (m *merger) addGap(replica, reason string) {
	m.next.Gaps = append(m.next.Gaps, fmt.Sprintf("the Envoys of replica %s are missing: %.200s", replica, reason))
}

func (m *merger) add(e event) {
	delete(m.awaited, e.replica)
	switch {
	case e.response != nil:
	case status.Code(e.err) == codes.Unavailable:
		m.addGap(e.replica, "it is unreachable or has stopped")
	case e.err != nil:
		m.addGap(e.replica, status.Convert(e.err).Message())
	}
	if e.response == nil {
		m.running--
		return
	}
	if all, one := m.next.GetStart(), e.response.GetStart(); all != nil {
		all.Envoys += one.GetEnvoys()
		all.OldEnvoys += one.GetOldEnvoys()
		all.Exists = all.Exists || one.GetExists()
		all.CarriesHttp = all.CarriesHttp || one.GetCarriesHttp()
	}
	m.next.Omitted += e.response.GetOmitted()
	for _, r := range e.response.GetRequests() {
		if m.limit.Allow() {
			m.next.Requests = append(m.next.Requests, r)
		} else {
			m.next.Omitted++
		}
	}
	if percent := e.response.GetSamplePercent(); percent > 0 {
		m.samples[e.replica] = percent
		if lowest := slices.Min(slices.Collect(maps.Values(m.samples))); lowest != m.told {
			m.next.SamplePercent, m.told = lowest, lowest
		}
	}
}

func (m *merger) flush() error {
	r := m.next
	if r.Start != nil && !r.Start.GetExists() && len(r.Gaps) == 0 {
		message := fmt.Sprintf("no region knows a service %s; \"federator services\" lists the federated ones", m.request.GetService())
		return rpc.Error(codes.NotFound, "NOT_FOUND", message)
	}
	if r.Start == nil && len(r.Requests)+len(r.Gaps) == 0 && r.Omitted == 0 && r.SamplePercent == 0 {
		return nil
	}
	m.next = &tappb.WatchResponse{}
	return m.send(r)
}
