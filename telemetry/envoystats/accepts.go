package envoystats

import "github.com/federator/federator/dataplane/acceptqueue"

// readAccepts reads the histogram of the connections that an Envoy has accepted in each turn of its event loop.
func (m *reading) readAccepts(cpu acceptqueue.CPU, histogram *metric) bool {
	if !histogram.isHistogram() {
		return false
	}
	accepts := acceptqueue.Accepts{CPU: cpu}
	for _, b := range histogram.buckets {
		accepts.Turns += b.count
		if b.middle > acceptqueue.FullBound {
			accepts.FullTurns += b.count
		}
	}
	m.Overloaded = m.Overloaded || accepts.Overloaded()
	return true
}
