package consensus

import (
	"errors"
	"testing"
)

func TestAReplicaThatHasHaltedOrIsNoMemberMayNotWriteForItsCluster(t *testing.T) {
	for _, c := range []struct {
		region *Region
		may    bool
	}{{&Region{}, true}, {&Region{lost: true}, true}, {&Region{halted: errors.New("halted at log entry 7")}, false}, {&Region{unknown: true}, false},
		{&Region{hung: true}, true}, {&Region{hung: true, lost: true}, false}} {
		if c.region.MayWrite() != c.may {
			t.Errorf("%+v: expected %v", c.region, c.may)
		}
	}
}
