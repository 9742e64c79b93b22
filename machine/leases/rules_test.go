package leases

import (
	"testing"
	"time"

	"github.com/federator/federator/machine/lease"
)

func TestTheLeaseOfASilentClient(t *testing.T) {
	for name, c := range map[string]struct {
		contact contact
		fault   bool
		want    verdict
	}{
		"between two renewals":            {contact{sinceFrame: lease.RenewEvery}, false, keep},
		"between two renewals in a fault": {contact{sinceFrame: lease.RenewEvery}, true, keep},
		"one renewal is missing":          {contact{sinceFrame: 2 * lease.RenewEvery}, false, keep},
		"one is missing in a fault":       {contact{sinceFrame: 2 * lease.RenewEvery}, true, hold},
		"expired":                         {contact{sinceFrame: 4 * time.Second}, false, end},
		"expired in a fault":              {contact{sinceFrame: time.Hour}, true, hold},
		"it may be reconnecting":          {contact{sinceFrame: 2 * time.Second, closed: time.Second, isClosed: true}, false, keep},
		"it has not reconnected":          {contact{sinceFrame: 2 * time.Second, closed: 2 * time.Second, isClosed: true}, false, end},
		"disconnected in a fault":         {contact{isClosed: true}, true, hold},
	} {
		if got := judge(c.contact, c.fault); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestHowManyMachinesAreMany(t *testing.T) {
	for _, c := range []struct {
		overdue, all int
		want         bool
	}{
		{0, 0, false}, {1, 1, false}, {1, 2, false}, {2, 2, true}, {2, 3, false}, {3, 14, true}, {3, 15, false},
		{19, 10_000, false}, {20, 10_000, true},
	} {
		if got := isMany(c.overdue, c.all); got != c.want {
			t.Errorf("%d of %d: got %v", c.overdue, c.all, got)
		}
	}
}

func TestWhenAHeldLeaseIsAbandoned(t *testing.T) {
	const never = 365 * 24 * time.Hour
	for name, c := range map[string]struct {
		lease heldLease
		after time.Duration
	}{
		"it fails, and others serve":             {heldLease{isFailing: true, othersServe: true}, 30 * time.Second},
		"the last ones fail":                     {heldLease{isFailing: true, hearsMachines: true}, time.Hour},
		"they fail, and no machine is heard":     {heldLease{isFailing: true}, 24 * time.Hour},
		"it answers, and others renew":           {heldLease{canProbe: true, othersServe: true, othersAreSure: true}, time.Hour},
		"it answers, and all are held":           {heldLease{canProbe: true, othersServe: true}, never},
		"it cannot be probed, and others renew":  {heldLease{othersServe: true, othersAreSure: true}, 5 * time.Minute},
		"it cannot be probed, and all are held:": {heldLease{othersServe: true}, 24 * time.Hour},
	} {
		at := func(d time.Duration, hasLeader bool) bool {
			h := c.lease
			h.held, h.failing, h.hasLeader = d, d, hasLeader
			return h.isAbandoned()
		}
		if at(c.after-time.Second, true) || at(c.after, true) == (c.after == never) || at(never, false) {
			t.Errorf("%s: expected its end after %v, and never without a leader", name, c.after)
		}
	}
}

func TestWhoMayReplaceALease(t *testing.T) {
	for name, c := range map[string]struct {
		rivalry rivalry
		want    bool
	}{
		"its own process":                      {rivalry{sameMachine: true, sameProcess: true, holderIsHeard: true}, true},
		"a second process":                     {rivalry{sameMachine: true, holderIsHeard: true}, false},
		"the restarted process":                {rivalry{sameMachine: true}, true},
		"a machine that copies the instance":   {rivalry{sameProcess: true, holderIsHeard: true, fromAddress: true}, false},
		"another machine, before the expiry":   {rivalry{fromAddress: true}, false},
		"another machine, while it is held":    {rivalry{isHeld: true, held: 59 * time.Second}, false},
		"the machine that now has the address": {rivalry{isHeld: true, fromAddress: true}, true},
		"another machine, after failed probes": {rivalry{isHeld: true, isFailing: true}, true},
		"another machine, after a minute":      {rivalry{isHeld: true, held: time.Minute}, true},
	} {
		if got := c.rivalry.mayReplace(); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
