package xdsserver

import (
	"fmt"
	"strings"
	"testing"
)

func TestOnlyWeightsChangeRoutesAndOnlyHealthChangesEndpoints(t *testing.T) {
	r := newReplica(t, 3, 2)
	r.writeRoute(ruleTo("", toService(1, 90), toService(2, 10)))
	grpc, envoy := r.bothClients()
	r.writeRoute(ruleTo("", toService(1, 50), toService(2, 50)))
	if sent := fmt.Sprint(r.settle(grpc), r.settle(envoy)); strings.Contains(sent, "CDS") || !strings.Contains(sent, "LDS") || !strings.Contains(sent, "RDS") {
		t.Errorf("a change of weights sent %s, want routes and no cluster", sent)
	}
	r.shrink(2)
	r.shrink(2)
	if sent := fmt.Sprint(r.settle(grpc), r.settle(envoy)); sent != "[EDS] [EDS]" {
		t.Errorf("the loss of a version sent %s, want only endpoints", sent)
	}
}
