package provisioner

import (
	"testing"

	gateway "sigs.k8s.io/gateway-api/apis/v1"
)

func TestPodOfAGatewayHasFixedIDsExceptOnOpenShift(t *testing.T) {
	for _, openShift := range []bool{false, true} {
		security := (&blueprint{gateway: &gateway.Gateway{}, openShift: openShift}).pod().SecurityContext
		for _, id := range []*int64{security.RunAsUser, security.RunAsGroup, security.FSGroup} {
			if (id == nil) != openShift {
				t.Errorf("with openShift %t, got %v", openShift, security)
			}
		}
	}
}
