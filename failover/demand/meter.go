package demand

import (
	"sync"
	"time"

	"github.com/federator/federator/catalog"
)

const (
	// meterWindow is the number of seconds that a measured rate is the mean of.
	meterWindow = 3
	// meterDelay is the number of seconds that the meter waits for reports, which clients send every 2.5 seconds at most.
	meterDelay = 3
	// A report covers at least minPeriod, whatever its client says.
	minPeriod = 500 * time.Millisecond
	// maxKeys limits the rates of one replica, and those of one region.
	maxKeys = 100_000
)

// key says whose requests a rate counts. version is the zero value for the service itself.
type key struct {
	service, version catalog.ServiceName
	client           catalog.Locality
	source           catalog.DemandSource
}

// notes has the keys that exist even without a rate, each with its [catalog.Demand.Problem].
type notes map[key]string

// rates are requests per second.
type rates map[key]float64

// meter turns the load reports of a replica's own clients into rates.
//
// A report is spread over the time that it covers, and no time counts twice for one client. A late report can therefore
// make a rate dip, which the [filter] ignores. A sum by time of arrival would also spike, and look like new demand.
type meter struct {
	mu     sync.Mutex
	epoch  time.Time
	series map[key]*series
}

// series has the requests of each recent second.
type series [meterDelay + meterWindow + 2]struct {
	second   int64
	requests float64
}

func newMeter(now time.Time) *meter { return &meter{epoch: now, series: map[key]*series{}} }

// add counts the requests of a period that has just ended, except for those in its first part, the overlap.
func (m *meter) add(now time.Time, k key, requests uint64, period, overlap time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.series[k]
	if s == nil {
		if len(m.series) >= maxKeys {
			return
		}
		s = new(series)
		m.series[k] = s
	}
	period = max(period, minPeriod)
	rate := float64(requests) / period.Seconds()
	end := now.Sub(m.epoch).Seconds()
	start := max(0, end-(period-overlap).Seconds(), end-meterDelay-meterWindow)
	for second := int64(start); float64(second) < end; second++ {
		slot := &s[second%int64(len(s))]
		if slot.second != second {
			slot.second = second
			slot.requests = 0
		}
		slot.requests += rate * (min(float64(second+1), end) - max(float64(second), start))
	}
}

// read returns the rates of the last seconds that all clients have reported, and forgets the keys without requests.
func (m *meter) read(now time.Time) rates {
	m.mu.Lock()
	defer m.mu.Unlock()
	end := int64(now.Sub(m.epoch).Seconds()) - meterDelay
	out := make(rates, len(m.series))
	for k, s := range m.series {
		var complete, all float64
		for _, slot := range s {
			if slot.second < end-meterWindow {
				continue
			}
			all += slot.requests
			if slot.second < end {
				complete += slot.requests
			}
		}
		if complete > 0 {
			out[k] = complete / meterWindow
		}
		if all == 0 {
			delete(m.series, k)
		}
	}
	return out
}
