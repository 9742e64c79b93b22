package leases

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
)

// probesPerSecond limits the probes of leases that are held together, by a longer interval. After a change
// of the owner, the replica needs its time for the machines that reconnect.
const probesPerSecond = 500

func (e *entry) hasTCPPort() bool {
	return slices.ContainsFunc(e.Ports, func(p catalog.Port) bool { return p.Protocol == catalog.TCP })
}

// probes returns the probes that have to stop, and those that have to start afterwards. A probe connects to the
// first TCP port. It cannot repeat the machine's own check, which may be a command, or hidden behind mTLS.
func (t *table) probes() (stop []probe.Key, start []probe.Target) {
	if len(t.changedProbes) == 0 {
		return nil, nil
	}
	check := &catalog.Check{
		Kind:               catalog.CheckTCP,
		Interval:           max(time.Second, time.Duration(len(t.changedProbes))*time.Second/probesPerSecond),
		Timeout:            time.Second,
		HealthyThreshold:   2,
		UnhealthyThreshold: 2,
	}
	for e := range t.changedProbes {
		key := probe.Key{Set: catalog.SetKey{Cluster: t.cluster, Service: e.Service}, Endpoint: e.endpoint.String()}
		current := e.service.entries[e.endpoint]
		if current != nil && current != e && current.isHeld() && !current.ended {
			continue // the probe is that of its successor
		}
		stop = append(stop, key)
		if e.isHeld() && !e.ended {
			endpoint := catalog.Endpoint{ID: key.Endpoint, Address: e.Address, Sidecar: e.Sidecar}
			set := catalog.EndpointSet{SetKey: key.Set, Ports: e.Ports, Check: check, Endpoints: []catalog.Endpoint{endpoint}}
			start = append(start, probe.Targets(&set)...)
		}
	}
	t.changedProbes = map[*entry]struct{}{}
	return stop, start
}
