package lrs

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/cause"
	"github.com/federator/federator/xds/ir"
)

// maxDenialLookups limits the work that one report causes.
const maxDenialLookups = 200

// findDenied marks the errors of a proxyless client to which the policies allow no call at all. A load report has neither
// statuses nor methods, so a denial of some methods cannot be told from the server's own errors.
func (report *Report) findDenied(v *ir.View) {
	lookups := 0
	for i := range report.Loads {
		l := &report.Loads[i]
		if report.Envoy || l.Errors == 0 || l.Errors < l.Requests || lookups == maxDenialLookups {
			continue
		}
		lookups++
		call := cause.Call{Caller: report.Caller, Service: l.Service, Version: l.Version, Cluster: l.Cluster}
		if rule, always := cause.Denial(v, call); always {
			l.DeniedBy = rule
		}
	}
}

// Refusals returns the denied calls of a report as golden signals, which [Report.CountIn] leaves to them.
func (report Report) Refusals() signals.Report {
	out := signals.Report{Caller: report.Caller, ClientRegion: report.ClientRegion}
	for _, l := range report.Loads {
		if l.DeniedBy == "" {
			continue
		}
		key := signals.Key{
			Caller:       report.Caller,
			ClientRegion: report.ClientRegion,
			Service:      l.Service,
			Version:      l.Version,
			Locality:     catalog.Locality{Region: l.Locality.Region},
			Cluster:      l.Cluster,
			Kind:         signals.Federated,
			Protocol:     signals.HTTP,
			Proxyless:    true,
			Cause:        signals.Denied,
			Rule:         l.DeniedBy,
		}
		out.Rows = append(out.Rows, signals.Row{Key: key, Counts: signals.Counts{Status4xx: l.Requests}})
	}
	return out
}
