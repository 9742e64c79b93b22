package health

import (
	"fmt"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// MaxAge is the age from which an examination is no longer used.
const MaxAge = 30 * time.Second

// Input is everything that health depends on.
type Input struct {
	Now time.Time
	// Examination is the latest one, or nil.
	Examination *Examination
	// LostRegions are the problems that are shown without a current examination.
	LostRegions []*pb.Problem
	Conditions  *catalog.Conditions
	Services    []*catalog.Service
}

// Evaluate returns the health of the federation and of all its parts.
func Evaluate(in Input) *Result {
	r := &Result{
		Examination: in.Examination,
		services:    make(map[catalog.ServiceName]Health, len(in.Services)),
		regions:     map[string]Health{},
		clusters:    map[string]Health{},
		objects:     map[string]Health{},
	}
	regions := in.Conditions.Regions()
	clusters := in.Conditions.ClusterRegion
	if e := in.Examination; e != nil {
		regions, clusters = e.Regions, e.Clusters
	}
	switch e := in.Examination; {
	case e == nil:
		r.setUnchecked("the checks have not finished yet", in.LostRegions)
	case in.Now.Sub(e.Began) >= MaxAge:
		r.setUnchecked("the checks have not finished, and their last result is too old", in.LostRegions)
	}
	r.addProblems(r.Examination)
	r.addRegions(in.Conditions, regions)
	byCluster := r.addServices(in)
	r.addClusters(in.Conditions, clusters, byCluster)
	return r
}

func (r *Result) setUnchecked(why string, lost []*pb.Problem) {
	r.Examination = new(Examination).withLosses(lost)
	r.unchecked = Reason{Level: Unknown, Text: why}
	r.Federation = r.Federation.With(r.unchecked)
}

func (r *Result) addProblems(e *Examination) {
	for _, p := range e.Check.GetProblems() {
		r.Federation = r.Federation.With(ReasonOf(p))
	}
	for _, p := range e.Unabridged { // a part lists each code once
		r.mark(p, e.Clusters)
	}
}

// mark adds a problem to the parts that it affects.
func (r *Result) mark(p *pb.Problem, regionOf map[string]string) {
	reason := ReasonOf(p)
	if reason.Level == Healthy {
		return
	}
	for _, written := range p.GetServices() {
		if name, err := catalog.ParseServiceName(written); err == nil {
			addOnce(r.services, name, reason)
		}
	}
	for _, region := range p.GetRegions() {
		addOnce(r.regions, region, reason)
	}
	for _, cluster := range p.GetClusters() {
		addOnce(r.clusters, cluster, reason)
		addOnce(r.regions, regionOf[cluster], reason)
	}
	for _, object := range p.GetObjects() {
		addOnce(r.objects, object, reason)
	}
}

func addOnce[Name comparable](parts map[Name]Health, name Name, reason Reason) {
	if h := parts[name]; !h.has(reason) {
		parts[name] = h.With(reason)
	}
}

// addServices judges the endpoints of each service, and returns those of each cluster.
func (r *Result) addServices(in Input) map[string]endpoints {
	byCluster := map[string]endpoints{}
	// The federation gets one reason for each level, so that a failed cluster does not crowd out other reasons.
	var first [Unhealthy + 1]Reason
	var count [Unhealthy + 1]int
	var parts []endpoints
	for _, s := range in.Services {
		var all endpoints
		parts = parts[:0]
		for i := range s.Backends {
			parts = append(parts, endpointsOf(s, &s.Backends[i], in.Conditions))
			all = all.plus(parts[i])
		}
		h := r.services[s.Name]
		reason := all.judge()
		isStarting := reason.Level == Unhealthy && r.Examination.isStarting(s)
		for i := 0; i < len(parts) && !isStarting; i++ {
			cluster := s.Backends[i].Set.Cluster
			byCluster[cluster] = byCluster[cluster].plus(parts[i])
		}
		if all.total == 0 { // neither a scale to zero nor a first start is a fault of the federation
			reason = Reason{Level: Unknown, Text: "it has no endpoints"}
		} else if isStarting {
			reason = Reason{Level: Unknown, Text: "it is new, and no endpoint is healthy yet"}
		} else if reason.Level > h.Level { // otherwise a problem has told the federation already
			if count[reason.Level] == 0 {
				name := s.Name.String()
				first[reason.Level] = Reason{Level: reason.Level, Subject: "service " + name, Text: reason.Text, Service: name}
			}
			count[reason.Level]++
		}
		r.services[s.Name] = h.With(reason)
		r.ServicesByLevel[max(h.Level, reason.Level, r.unchecked.Level)]++
	}
	for level, reason := range first {
		if count[level] > 1 {
			text := fmt.Sprintf("%d services are %s, such as %s: %s", count[level], reason.Level, reason.Service, reason.Text)
			reason = Reason{Level: reason.Level, Text: text}
		}
		r.Federation = r.Federation.With(reason)
	}
	return byCluster
}

// addRegions adds the reachability of the regions, which may have changed since the examination.
func (r *Result) addRegions(cond *catalog.Conditions, regions []string) {
	for _, region := range regions {
		h := r.regions[region]
		reason := reachOf(cond, region)
		if reason.Code == "" || !h.has(reason) {
			h = h.With(reason)
			r.Federation = r.Federation.With(reason)
		}
		r.regions[region] = h
	}
}

// reachOf has the codes and the severities of the problems that check reports for a region.
func reachOf(cond *catalog.Conditions, region string) Reason {
	reach := cond.Reach[region]
	reason := Reason{Level: Unhealthy, Code: "region-" + reach.String(), Subject: "region " + region, Text: "its replicas do not answer"}
	switch {
	case reach == catalog.Reachable:
		return Reason{}
	case cond.Isolated:
		reason.Level = Unknown
		reason.Code = ""
		reason.Text = "this replica is isolated, and knows only its last state"
	case reach == catalog.Silent:
		reason.Level = Degraded
	case reach == catalog.Out:
		reason.Text = "neither its replicas nor its endpoints answer"
	}
	return reason
}

// addClusters judges the endpoints of each cluster and region. The federation has these faults from its services
// already, and is only degraded while the services have endpoints elsewhere.
func (r *Result) addClusters(cond *catalog.Conditions, regionOf map[string]string, byCluster map[string]endpoints) {
	byRegion := map[string]endpoints{}
	for cluster, region := range regionOf {
		r.clusters[cluster] = r.clusters[cluster].With(reachOf(cond, region)).With(byCluster[cluster].judge())
		byRegion[region] = byRegion[region].plus(byCluster[cluster])
	}
	for region, all := range byRegion {
		r.regions[region] = r.regions[region].With(all.judge())
	}
}
