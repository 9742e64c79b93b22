package bootstrap

import (
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
)

// These types add to a node the field "cpu", which is always [ir.LongQueuesCPU]. A replica of release 0.8.0 refuses a node without it.

type markedSidecar struct {
	sidecar.Node
	CPU int `json:"cpu"`
}

type markedGateway struct {
	eastwestxds.Node
	CPU int `json:"cpu"`
}

type markedIngress struct {
	ingress.Node
	CPU int `json:"cpu"`
}
