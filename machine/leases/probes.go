package leases

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/source/probe"
)

// An endpoint is probed for one of three reasons. A new one is probed until it has answered once, because behind a firewall its
// failures would prove nothing. If it has, it is probed from the moment that its machine is overdue, so that a refusal withdraws
// it seconds before its lease ends. And a held one is probed in any case, because nothing else is known of it.
const (
	// proveWithin is how long a new endpoint is probed in vain.
	proveWithin = 5 * time.Second
	// doubtInterval is short, because a program outlives the command that ran it by a moment.
	doubtInterval = 100 * time.Millisecond
	// probesPerSecond limits the probes that begin together, by a longer interval. After a change
	// of the owner, the replica needs its time for the machines that reconnect.
	probesPerSecond = 500
)

func (e *entry) hasTCPPort() bool {
	return slices.ContainsFunc(e.Ports, func(p catalog.Port) bool { return p.Protocol == catalog.TCP })
}

// probes returns the probes that have to stop, and those that have to start afterwards, with the health that they start from. A
// probe connects to the first TCP port. It cannot repeat the machine's own check, which may be a command, or hidden behind mTLS.
func (t *table) probes() (stop []probe.Key, start []probe.Target, known map[probe.Key]catalog.Health) {
	if len(t.changedProbes) == 0 {
		return nil, nil, nil
	}
	known = map[probe.Key]catalog.Health{}
	leastInterval := time.Duration(len(t.changedProbes)) * time.Second / probesPerSecond
	for changed := range t.changedProbes {
		key := probe.Key{Set: catalog.SetKey{Cluster: t.cluster, Service: changed.Service}, Endpoint: changed.Endpoint.String()}
		stop = append(stop, key)
		e := t.find(changed)
		if e == nil || e.ended {
			continue
		}
		endpoint := catalog.Endpoint{ID: key.Endpoint, Address: e.Address}
		check := catalog.Check{Kind: catalog.CheckTCP, Interval: time.Second, Timeout: time.Second, HealthyThreshold: 2, UnhealthyThreshold: 2}
		known[key] = catalog.Healthy
		switch {
		case e.isHeld():
			endpoint.Sidecar = e.Sidecar
		case e.isDoubted:
			check.Interval = doubtInterval
		case !e.provingSince.IsZero():
			known[key] = catalog.Unknown
			check.HealthyThreshold = 1
		default:
			continue
		}
		if e.isFailing() {
			known[key] = catalog.Unhealthy
		}
		check.Interval = max(check.Interval, leastInterval)
		set := catalog.EndpointSet{SetKey: key.Set, Ports: e.Ports, Check: &check, Endpoints: []catalog.Endpoint{endpoint}}
		start = append(start, probe.Targets(&set)...)
	}
	t.changedProbes = map[lease.Key]struct{}{}
	return stop, start, known
}

// reprobe notes that the reason to probe an endpoint has changed.
func (t *table) reprobe(e *entry) {
	t.changedProbes[lease.Key{Service: e.Service, Endpoint: e.endpoint}] = struct{}{}
}

// probed records that the probes of an endpoint have begun to fail, or to pass.
func (t *table) probed(k lease.Key, err error, now time.Time) {
	switch e := t.find(k); {
	case e == nil || e.ended:
	case e.isHeld() || e.isDoubted:
		t.setFailing(e, err != nil, now)
	case e.proof.Note(err):
		t.endProof(e)
	}
}

func (t *table) endProof(e *entry) {
	e.provingSince = time.Time{}
	t.reprobe(e)
}

// doubt has the proven endpoints of an overdue client probed.
func (t *table) doubt(c *client) {
	c.wasOverdue = true
	for _, e := range c.leases() {
		if e.proof.Holds() && !e.isDoubted {
			e.isDoubted = true
			t.reprobe(e)
		}
	}
}
