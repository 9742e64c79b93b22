package envoy

import (
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/dataplane/acceptqueue"
)

// LimitAccepts protects a listener from overload, as package acceptqueue describes.
func LimitAccepts(l *listenerv3.Listener) {
	l.MaxConnectionsToAcceptPerSocketEvent = wrapperspb.UInt32(acceptqueue.PerTurn)
}
