package replica

import (
	"context"
	"errors"
	"testing"

	"github.com/federator/federator/source/probe"
)

// A health check times out. That says nothing about the endpoint if the replica's machine lost its own address during the
// check.
func TestHealthCheckIsInconclusiveIfTheAddressIsLostDuringIt(t *testing.T) {
	for _, c := range []struct{ lostBefore, lostAfter, inconclusive bool }{
		{lostBefore: false, inconclusive: false},
		{lostBefore: false, lostAfter: true, inconclusive: true},
		{lostBefore: true, lostAfter: true, inconclusive: false}, // the check was sent over another interface
	} {
		lost := c.lostBefore
		timesOut := func(context.Context, probe.Target) error {
			lost = c.lostAfter
			return errors.New("no answer in 2s")
		}
		err := ignoreInterrupted(timesOut, func() bool { return lost })(t.Context(), probe.Target{})
		if err == nil || probe.IsInconclusive(err) != c.inconclusive {
			t.Errorf("%+v: found %v", c, err)
		}
	}
}
