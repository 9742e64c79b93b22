package leases

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/lease"
)

// fail sends an update with a failure, and without registrations.
func (r *region) fail(m *machine, f lease.Failure) {
	r.table.apply(m.client, lease.Update{Seq: m.update.Seq + 1, Failures: []lease.Failure{f}}, r.now)
	r.settle()
}

func TestOnlyTheFailureOfTheLastProgramIsALoss(t *testing.T) {
	crash := lease.Failure{Service: checkout, Reason: "exit status 2", Crashed: true}
	for name, c := range map[string]struct {
		machines int
		do       func(r *region, all []*machine)
		want     string
	}{
		"it crashes":           {1, func(r *region, all []*machine) { r.fail(all[0], crash) }, "[exit status 2]"},
		"its machine dies":     {1, func(r *region, all []*machine) { r.kill(all[0]) }, "[]"},
		"it crashes at once":   {0, func(r *region, _ []*machine) { r.fail(r.connect(1), crash) }, "[exit status 2]"},
		"it stops":             {1, func(r *region, all []*machine) { r.set(all[0]) }, ""},
		"its token is revoked": {1, func(r *region, all []*machine) { r.table.revoke(all[0].grant.TokenID, "revoked", r.now) }, ""},
		"one crashes, and the last one stops": {2, func(r *region, all []*machine) {
			r.fail(all[0], crash)
			r.set(all[1])
		}, ""},
		"it comes back, and stops": {1, func(r *region, all []*machine) {
			r.fail(all[0], crash)
			r.set(r.connect(2, registration(2)))
		}, ""},
		"the file declares it instead": {1, func(r *region, all []*machine) {
			r.fail(all[0], crash)
			r.declare(func(*catalog.EndpointSet) {}, 9)
		}, ""},
		"a day passes": {1, func(r *region, all []*machine) {
			r.fail(all[0], crash)
			r.now = r.now.Add(forgetLossAfter)
		}, ""},
		"the token is for other services": {0, func(r *region, _ []*machine) {
			r.fail(r.connect(1), lease.Failure{Service: catalog.ServiceName{Namespace: "bank", Name: "vault"}, Crashed: true})
		}, ""},
	} {
		r := newRegion(t)
		c.do(r, r.fleet(c.machines))
		r.pass(5 * time.Second)
		found := ""
		for _, l := range r.table.currentLosses(r.now) {
			found += "[" + l.Crash + "]"
		}
		if found != c.want {
			t.Errorf("%s: expected %q, found %q", name, c.want, found)
		}
	}
}

func TestAProgramWaitsFromItsFirstFailureUntilItIsRegistered(t *testing.T) {
	r := newRegion(t)
	m, began := r.connect(1), r.now
	r.fail(m, lease.Failure{Service: checkout, Reason: "no result yet"})
	r.pass(time.Minute)
	r.fail(m, lease.Failure{Service: checkout, Reason: "status 404"})
	if w := r.table.snapshot().Waiting; len(w) != 1 || w[0] != (Waiting{checkout, address(1), "status 404", began}) {
		t.Errorf("found %+v", w)
	}
	if r.set(m, registration(1)); len(r.table.snapshot().Waiting) != 0 {
		t.Error("it still waits")
	}
	failing := lease.Update{Seq: 9, Registrations: m.update.Registrations}
	failing.Failures = []lease.Failure{{Service: checkout, Reason: "status 503", Registered: true}}
	r.table.apply(m.client, failing, r.now)
	found := r.table.checkErrors()[catalog.SetKey{Cluster: "c", Service: checkout}]
	if !strings.HasSuffix(found, `"status 503"`) || len(r.table.snapshot().Waiting) != 0 {
		t.Errorf("after a later failure: found %q and %+v", found, r.table.snapshot())
	}
}

// A held lease of a service's last endpoint outlasts its machine by an hour or more, so no loss says what has happened.
func TestCheckErrorsNameAMachineThatDiesWhileTheReplicaIsPaused(t *testing.T) {
	r := newRegion(t)
	r.fleet(1)[0].silent = true
	r.dead[address(1)] = true
	r.paused = time.Second
	r.pass(time.Minute)
	r.expect("1!")
	found := r.table.checkErrors()[catalog.SetKey{Cluster: "c", Service: checkout}]
	if !strings.HasPrefix(found, "10.0.0.1:80: ") || !strings.Contains(found, "machine has died") {
		t.Errorf("found %q", found)
	}
}

func TestTheLargestRecordOfLossesCanBeStored(t *testing.T) {
	r := newRegion(t)
	m := r.connect(1)
	m.from = netip.MustParseAddr("ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff")
	namespace := strings.Repeat("n", 63)
	m.grant.Services = []string{namespace + "/*"}
	for i := range 2 * maxLosses {
		name := catalog.ServiceName{Namespace: namespace, Name: fmt.Sprintf("s%062d", i)}
		r.fail(m, lease.Failure{Service: name, Reason: strings.Repeat("<", 300), Crashed: true})
	}
	losses := r.table.currentLosses(r.now)
	if spec, _ := json.Marshal(losses); len(losses) != maxLosses || len(spec) > catalog.MaxSpec-100 {
		t.Errorf("found %d losses in %d bytes", len(losses), len(spec))
	}
}
