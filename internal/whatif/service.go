package whatif

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/callgraph"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/feature/apierror"
	"github.com/federator/federator/internal/scrape"
)

// reuseFactor is for how many times its own duration the analysis of everything answers all readers. That limits its
// part of a core, however many of them poll it.
const reuseFactor = 20

// Service answers "federator what-if", and exports the number of endpoints that the region's clusters need.
type Service struct {
	whatifpb.UnimplementedWhatIfServer
	Catalog *catalog.Catalog
	Graph   func(context.Context) callgraph.Graph
	// Traffic returns [World.Traffic].
	Traffic func() map[catalog.ServiceName]map[string]float64

	// mu lets one analysis run at a time.
	mu         sync.Mutex
	latest     *whatifpb.Analysis
	reuseUntil time.Time
}

// Feature returns what a replica serves and checks.
func (s *Service) Feature() feature.Feature {
	return feature.Feature{
		Register: func(r grpc.ServiceRegistrar) { whatifpb.RegisterWhatIfServer(r, s) },
		Snapshot: func() feature.Snapshot { return Snapshot{} },
	}
}

// Analyze implements [whatifpb.WhatIfServer]. The caller must not change the result.
func (s *Service) Analyze(ctx context.Context, r *whatifpb.AnalyzeRequest) (*whatifpb.Analysis, error) {
	w := World{Services: s.Catalog.Services(), Conditions: s.Catalog.Conditions()}
	places, only, err := w.parse(r)
	if err != nil {
		return nil, err
	}
	w.Graph = s.Graph(ctx)
	everything := r.GetScope() == "" && r.GetService() == ""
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
	analysis := Analyze(w, places, only)
	if everything {
		s.latest = analysis
		s.reuseUntil = began.Add(reuseFactor * time.Since(began))
	}
	return analysis, nil
}

// parse returns the places and the service that a request selects.
func (w *World) parse(r *whatifpb.AnalyzeRequest) (places []catalog.Scope, only catalog.ServiceName, err error) {
	if r.GetService() != "" {
		if only, err = catalog.ParseServiceName(r.GetService()); err != nil {
			return nil, only, apierror.Invalid("%v", err)
		}
		if w.Service(only) == nil {
			var known []string
			for _, s := range w.Services {
				known = append(known, s.Name.String())
			}
			return nil, only, apierror.Missing("service", only.String(), known)
		}
	}
	if r.GetScope() == "" {
		return Places(w.Conditions), only, nil
	}
	at, err := catalog.ParseLocality(r.GetScope())
	if err != nil {
		return nil, only, apierror.Invalid("%v", err)
	}
	if known := w.Conditions.Regions(); !slices.Contains(known, at.Region) {
		return nil, only, apierror.Missing("region", at.Region, known)
	}
	if at.Zone != "" && !slices.Contains(w.Conditions.Localities, at) {
		var known []string
		for _, l := range w.Conditions.Localities {
			if l.Zone != "" {
				known = append(known, l.String())
			}
		}
		return nil, only, apierror.Missing("zone", at.String(), known)
	}
	return []catalog.Scope{{Region: at.Region, Zone: at.Zone}}, only, nil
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
