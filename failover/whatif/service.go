package whatif

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/scrape"
	"github.com/federator/federator/telemetry/callgraph"
)

// reuseFactor is for how many times its own duration the analysis of everything answers all readers. That limits its
// part of a core, however many of them poll it.
const reuseFactor = 20

// The limits of the factor by which a request multiplies the demand.
const MinFactor, MaxFactor = 0.01, 1000

// Service answers "federator what-if", and exports the number of endpoints that the region's clusters need.
type Service struct {
	whatifpb.UnimplementedWhatIfServer
	Catalog *catalog.Catalog
	Graph   func(context.Context) callgraph.Graph
	Callers ledger.Reader
	// Traffic returns [World.Traffic].
	Traffic func() map[catalog.ServiceName]map[string]float64
	Voters  *Voters

	// mu lets one analysis run at a time.
	mu         sync.Mutex
	latest     *whatifpb.Analysis
	reuseUntil time.Time
}

// Feature returns what a replica serves and checks.
func (s *Service) Feature() feature.Feature {
	return feature.Feature{
		Register: func(r grpc.ServiceRegistrar) {
			whatifpb.RegisterWhatIfServer(r, s)
			whatifpb.RegisterVotersServer(r, s.Voters)
		},
		Snapshot: func() feature.Snapshot { return Snapshot{} },
	}
}

// Analyze implements [whatifpb.WhatIfServer]. The caller must not change the result.
func (s *Service) Analyze(ctx context.Context, r *whatifpb.AnalyzeRequest) (*whatifpb.Analysis, error) {
	w := World{Services: s.Catalog.Services(), Conditions: s.Catalog.Conditions(), Factor: cmp.Or(r.GetFactor(), 1)}
	if !(w.Factor >= MinFactor && w.Factor <= MaxFactor) {
		return nil, apierror.Invalid("the factor must be from %g to %d, found %g", MinFactor, MaxFactor, w.Factor)
	}
	only, err := w.parseService(r)
	if err != nil {
		return nil, err
	}
	lost, err := w.parseOutage(r)
	if err != nil {
		return nil, err
	}
	outages := []Outage{lost}
	if len(lost) == 0 {
		outages = Outages(w.Conditions)
	}
	var asking sync.WaitGroup
	asking.Go(func() { w.Members = s.Voters.ByRegion(ctx, w.Conditions) })
	asking.Go(func() { w.Callers = s.Callers(ctx, catalog.Scope{}, time.Now().Add(-callersWindow)) })
	w.Graph = s.Graph(ctx)
	asking.Wait()
	everything := len(lost) == 0 && r.GetService() == "" && w.Factor == 1
	s.mu.Lock()
	defer s.mu.Unlock()
	began := time.Now()
	if everything && began.Before(s.reuseUntil) {
		return s.latest, nil
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	w.Traffic = s.Traffic()
	w.Abandoned = ctx.Done()
	analysis := Analyze(w, outages, only)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if len(r.GetPlaces())+len(r.GetClusters()) > 0 { // also if they amount to one region
		analysis.OtherLosses = append(analysis.OtherLosses, analysis.Losses...)
		analysis.Losses = nil
	}
	if everything {
		s.latest = analysis
		s.reuseUntil = began.Add(reuseFactor * time.Since(began))
	}
	return analysis, nil
}

// NewCollector exports the needs of the clusters in the replica's region. It reads the catalog when it is scraped.
func NewCollector(c *catalog.Catalog) prometheus.Collector {
	var descs scrape.Descs
	needed := descs.NewDesc("federator_failover_endpoints_needed",
		"Endpoints that a cluster of this region needs so that a service with a capacity survives the worst loss of one region or zone.",
		[]string{"service", "cluster"})
	return descs.Collector(func(out chan<- prometheus.Metric) {
		conditions := c.Conditions()
		for _, n := range Needs(c.Services(), conditions) {
			if n.Region == conditions.Region {
				out <- prometheus.MustNewConstMetric(needed, prometheus.GaugeValue, float64(n.Needed), n.Service.String(), n.Cluster)
			}
		}
	})
}
