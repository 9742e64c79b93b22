package bootstrap

import (
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/xds/translate/envoy"
)

// These types add to a node the fields by which a replica of release 0.7.0 recognizes a current bootstrap. Without them it would
// send other listeners, and Envoy would close its connections when it moves between the replicas of a rolling upgrade.
// CPU is always [ir.LongQueuesCPU].

type markedProxy struct {
	envoy.Proxy
	InternalListeners  bool `json:"internalListeners,omitempty"`
	CleanInternalClose bool `json:"cleanInternalClose,omitempty"`
	ListenerKeepalive  bool `json:"listenerKeepalive,omitempty"`
	LoadReports        bool `json:"loadReports"`
}

func markProxy(p envoy.Proxy) markedProxy {
	return markedProxy{
		Proxy:              p,
		InternalListeners:  needsInternalListeners(p),
		CleanInternalClose: needsInternalListeners(p),
		ListenerKeepalive:  len(p.Serve) > 0,
		LoadReports:        true,
	}
}

type markedSidecar struct {
	sidecar.Node
	SmallBuffers bool `json:"smallBuffers"`
	CPU          int  `json:"cpu"`
}

type markedGateway struct {
	eastwestxds.Node
	InternalListeners bool `json:"internalListeners"`
	CPU               int  `json:"cpu"`
}

type markedIngress struct {
	ingress.Node
	CPU int `json:"cpu"`
}
