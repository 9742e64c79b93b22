package xds

import (
	"strconv"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/locality"
)

// gatewaysPerLane is on how many gateways a client gets each lane. With two, it survives the loss of one
// without the help of a replica. More would only multiply its connections.
const gatewaysPerLane = 2

// laneHashKey fixes the position of a lane on a hash ring. By default that follows the address, which
// changes whenever a gateway on either side is replaced.
func laneHashKey(e *locality.Endpoint) *corev3.Metadata {
	key := e.Cluster + "/" + strconv.Itoa(int(e.Slot))
	if e.Version != nil {
		key += "@" + e.Version.Service.String()
	}
	return &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{"envoy.lb": stringStruct(map[string]string{"hash_key": key})}}
}

// ejectDeadLanes makes Envoy eject a lane that has nothing behind it.
//
// Such a lane accepts a connection and then closes it. With mTLS the handshake fails, which counts as a
// failed connection and is retried. In plaintext the request has already been sent, so it must not be
// retried. It counts as one success, for the connection, and one failure, so there are never two
// consecutive failures, and the failure percentage is 50.
//
// Envoy has only one threshold for all failure percentages, so that of a traffic policy takes precedence.
func ejectDeadLanes(d *clusterv3.OutlierDetection) {
	const (
		threshold = 40 // two of three requests
		volume    = 4  // two failed requests
	)
	if d.GetFailurePercentageThreshold() != nil {
		return
	}
	d.EnforcingFailurePercentageLocalOrigin, d.FailurePercentageMinimumHosts = wrapperspb.UInt32(100), wrapperspb.UInt32(1)
	d.FailurePercentageThreshold, d.FailurePercentageRequestVolume = wrapperspb.UInt32(threshold), wrapperspb.UInt32(volume)
}
