package envoystats

import (
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
)

// pool is what one message says about the saturation of a cluster.
type pool struct{ retries, ejected, requests, open, queued, connections uint64 }

// readCluster reads a statistic of a cluster.
func (m *reading) readCluster(name string, one *metric) bool {
	var sent pool
	for _, s := range [...]struct {
		name    string
		isGauge bool
		value   *uint64
	}{
		{ir.RetriesStatistic, false, &sent.retries},
		{ir.EjectedStatistic, true, &sent.ejected},
		{ir.RequestsStatistic, false, &sent.requests},
		{ir.OpenRequestsStatistic, true, &sent.open},
		{ir.QueuedRequestsStatistic, true, &sent.queued},
		{ir.OpenConnectionsStatistic, true, &sent.connections},
	} {
		cluster, found := strings.CutSuffix(strings.TrimPrefix(name, "cluster."), "."+s.name)
		if !found {
			continue
		}
		var ok bool
		if s.isGauge {
			*s.value, ok = one.number(gaugeField, maxCount)
		} else {
			*s.value, ok = one.number(sumField, maxCount)
		}
		if *s.value > 0 && !ir.IsMirrorCluster(cluster) {
			m.pools[cluster] = m.pools[cluster].with(sent)
		}
		return ok
	}
	return m.readBytes(name, one)
}

func (p pool) with(o pool) pool {
	return pool{
		retries:     max(p.retries, o.retries),
		ejected:     max(p.ejected, o.ejected),
		requests:    max(p.requests, o.requests),
		open:        max(p.open, o.open),
		queued:      max(p.queued, o.queued),
		connections: max(p.connections, o.connections),
	}
}

// addSaturation adds a row for each cluster that is in use.
func (m *reading) addSaturation() {
	_, namespace := ir.WorkloadName(m.Caller)
	for cluster, p := range m.pools {
		if p == (pool{connections: p.connections}) { // idle connections remain for a long time
			continue
		}
		d, ok := m.destinations.accept(destinationOfStatistics(cluster), m.now)
		if !ok || d.kind == signals.External && d.service.Namespace != namespace {
			m.Ignored++
			continue
		}
		m.Saturation = append(m.Saturation, signals.SaturationRow{
			Kind: d.kind, Service: d.service, Version: d.service, Saturation: p.saturation(cluster),
		})
	}
}

func (p pool) saturation(cluster string) signals.Saturation {
	s := signals.Saturation{Retries: p.retries, Ejected: p.ejected}
	limits, ok := ir.ParseLimits(cluster)
	if !ok {
		return s
	}
	s.Pools = 1
	s.Queued = signals.Millis(p.queued, ir.SignalsInterval)
	s.Connections = signals.Millis(p.connections, ir.SignalsInterval)
	// An idle connection is free for the next request, and so is one of HTTP/2 unless requests queue up.
	busy := min(p.connections, p.open)
	if p.open > p.connections && p.queued == 0 {
		busy = 0
	}
	s.Use(ir.SignalsInterval,
		signals.BreakerUse{Limit: signals.MaxPendingRequests, Used: p.queued, Allowed: uint64(limits.Pending)},
		signals.BreakerUse{Limit: signals.MaxConnections, Used: busy, Allowed: uint64(limits.Connections)},
		signals.BreakerUse{Limit: signals.MaxRequests, Used: p.open, Allowed: uint64(limits.Requests)},
	)
	return s
}

// destinationOfStatistics reads the name of a cluster in which any dot or colon may have become an underscore.
func destinationOfStatistics(cluster string) destination {
	if service, _, ok := ir.ParseExternalCluster(cluster); ok {
		return destination{kind: signals.External, service: service, version: service, region: external.Region, cluster: external.Region}
	}
	hostAndPort, _, _ := strings.Cut(cluster, "/")
	host := strings.ReplaceAll(hostAndPort[:max(0, strings.LastIndexByte(hostAndPort, '_'))], "_", ".")
	if service, _, ok := ir.ParseLocalCluster(host); ok {
		return destination{kind: signals.Local, service: service, version: service}
	}
	var service catalog.ServiceName
	service.Name, service.Namespace, _ = strings.Cut(host, ".")
	return destination{kind: signals.Federated, service: service, version: service}
}
