package loadreport

import (
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// tally has the numbers on which [Rates] rest, as clients have counted them. The periods of regions may differ.
type tally struct {
	requests, errors, refused, abandoned      uint64
	connections, failures, refusedConnections uint64
	proxylessRequests, proxylessErrors        uint64
	// rejected have a 4xx status from the server.
	rejected, rejectedInPlaintext uint64
	// unfinished are the requests and connections whose cause [signals.Cause.IsUnfinished]. mute are the connections among them.
	unfinished, mute uint64
	// withoutSignals are the requests of Envoys that send only load reports, because their bootstrap is hand-written.
	withoutSignals uint64
}

func (t *tally) addLoad(kind ClientKind, c Counts) {
	t.requests += c.Requests
	t.errors += c.Errors
	if kind == GRPC {
		t.proxylessRequests += c.Requests
		t.proxylessErrors += c.Errors
	} else {
		t.withoutSignals += c.Requests
	}
}

func (t *tally) addGolden(k *signals.Key, c *signals.Counts) {
	t.requests += c.Requests()
	t.errors += c.Errors
	t.connections += c.Connections
	t.failures += c.Failures
	switch {
	case k.Cause.IsRefusal():
		t.refused += c.Requests()
		t.refusedConnections += c.Connections
	case k.Cause == signals.CallerLeft:
		t.abandoned += c.Requests()
	case k.Cause.IsUnfinished():
		t.unfinished += c.Requests() + c.Connections
		t.mute += c.Connections
	case k.Cause == "":
		t.rejected += c.Status4xx
		if k.Encryption == signals.Plaintext {
			t.rejectedInPlaintext += c.Status4xx
		}
	}
}

func (t *tally) add(o tally) {
	t.requests += o.requests
	t.errors += o.errors
	t.refused += o.refused
	t.abandoned += o.abandoned
	t.connections += o.connections
	t.failures += o.failures
	t.refusedConnections += o.refusedConnections
	t.proxylessRequests += o.proxylessRequests
	t.proxylessErrors += o.proxylessErrors
	t.rejected += o.rejected
	t.rejectedInPlaintext += o.rejectedInPlaintext
	t.unfinished += o.unfinished
	t.mute += o.mute
	t.withoutSignals += o.withoutSignals
}

func (t *tally) encode() *loadpb.Counted {
	return &loadpb.Counted{
		Requests:           t.requests,
		Errors:             t.errors,
		Refused:            t.refused,
		Abandoned:          t.abandoned,
		Connections:        t.connections,
		Failures:           t.failures,
		RefusedConnections: t.refusedConnections,
	}
}
