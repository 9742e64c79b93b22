package demand

import (
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
)

const (
	// meterWindow is the number of seconds that a measured rate is the mean of.
	meterWindow = 3
	// A report covers at least minPeriod and at most maxPeriod, whatever its client says.
	minPeriod, maxPeriod = time.Second, 10 * time.Second
	// maxKeys limits the rates of one replica, and those of one region.
	maxKeys = 100_000
)

// key says whose requests a rate counts. version is the zero value for the service itself.
type key struct {
	service, version catalog.ServiceName
	client           catalog.Locality
}

// rates are requests per second.
type rates map[key]float64

// meter turns the load reports of a replica's own clients into rates.
//
// A report is spread over as much time after its arrival as it covers. A sum over a fixed window would jump by a whole
// report whenever one arrives a little early or late.
type meter struct {
	mu     sync.Mutex
	epoch  time.Time
	series map[key]*series
}

// series has the requests of each second, from [meterWindow] ago until [maxPeriod] ahead.
type series [16]struct {
	second   int64
	requests float64
}

func newMeter(now time.Time) *meter { return &meter{epoch: now, series: map[key]*series{}} }

func (m *meter) add(now time.Time, k key, requests uint64, period time.Duration) {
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
	length := min(max(period, minPeriod), maxPeriod).Seconds()
	start := now.Sub(m.epoch).Seconds()
	for second := int64(start); float64(second) < start+length; second++ {
		slot := &s[second%int64(len(s))]
		if slot.second != second {
			slot.second = second
			slot.requests = 0
		}
		overlap := min(float64(second+1), start+length) - max(float64(second), start)
		slot.requests += float64(requests) * overlap / length
	}
}

// read returns the rates of the last complete seconds, and forgets the keys that have no more requests.
func (m *meter) read(now time.Time) rates {
	m.mu.Lock()
	defer m.mu.Unlock()
	current := int64(now.Sub(m.epoch).Seconds())
	out := make(rates, len(m.series))
	for k, s := range m.series {
		var complete, all float64
		for _, slot := range s {
			if slot.second < current-meterWindow {
				continue
			}
			all += slot.requests
			if slot.second < current {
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
