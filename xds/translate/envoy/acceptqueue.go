package envoy

import (
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/dataplane/acceptqueue"
)

// LimitAccepts protects a listener from overload, as package acceptqueue describes. It does nothing for an old bootstrap.
func LimitAccepts(l *listenerv3.Listener, queue acceptqueue.Queue, cpu acceptqueue.CPU) {
	if cpu == 0 {
		return
	}
	l.MaxConnectionsToAcceptPerSocketEvent = wrapperspb.UInt32(acceptqueue.PerTurn)
	if cpu != acceptqueue.AnyCPU {
		l.TcpBacklogSize = wrapperspb.UInt32(queue.Length(cpu))
	}
}
