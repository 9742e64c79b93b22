package envoystats

import (
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/cause"
	"github.com/federator/federator/xds/ir"
)

// A connection that ends soon, without a byte from the server, has failed if the server ended it. If the client did, it was
// a port probe, or a protocol without answers. An access log knows who has reset a connection, but not who has closed it first.
// The counters of its cluster do: Envoy destroys a connection locally when the client is the last to close, and sees it
// destroyed remotely when the server is. An Envoy whose bootstrap does not send them shows only the resets.

// emptyConnections are those of one series of [ir.ClosedField] or [ir.NobodySpokeField].
type emptyConnections struct {
	series series
	n      uint64
}

// countEmpty moves the empty connections of a cluster that have failed, or were refused, to the rows of their causes.
func (m *reading) countEmpty(c *clusterTraffic) {
	var all uint64
	for _, empty := range c.empty {
		if empty.series.kind == ir.ClosedField {
			all += empty.n
		}
	}
	// A reset is among the remote ones too. Each of the others may have been an empty connection that its client ended.
	//
	// The number of local ones is no upper limit. Envoy reads its counters one after another while connections end, so a
	// connection can be in the series of one message, and in the cluster's counter of the next or the previous one.
	var closedByServer uint64
	if c.destroyedLocally > 0 {
		closedByServer = all - min(all, c.destroyedRemotely)
	}
	for _, empty := range c.empty {
		s := &empty.series
		opened, ok := m.row(s, signals.TCP, verdict{})
		if !ok {
			continue
		}
		n := empty.n
		v := verdict{cause: signals.NobodySpoke}
		if s.kind == ir.ClosedField {
			v = m.verdictOf(s, &cause.Ending{}, signals.Closed)
		}
		if s.reason != ir.ResetReason && v.cause == signals.Closed {
			n = min(n, closedByServer)
			closedByServer -= n
		}
		m.Rows[opened].Connections -= min(n, m.Rows[opened].Connections) // the rest were in the previous message
		failed, _ := m.row(s, signals.TCP, v)
		countFailed(&m.Rows[failed], n)
	}
}
