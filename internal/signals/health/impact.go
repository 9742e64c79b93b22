package health

import (
	"cmp"
	"slices"
	"strings"

	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/peering/pb"
)

// hurtsFrom has the codes of the problems that make calls fail or slow, with the least severity at which they do.
var hurtsFrom = map[string]string{
	"access-backend-denies":        feature.Error,
	"access-policy-rejected":       feature.Error,
	"all-in-maintenance":           feature.Error,
	"breaker-overflowing":          feature.Warning,
	"caller-fault":                 feature.Warning,
	"calls-denied":                 feature.Warning,
	"calls-rate-limited":           feature.Warning,
	"check-never-passed":           feature.Error,
	"connections-failing":          feature.Warning,
	"endpoint-failing":             feature.Warning,
	"external-host-unresolved":     feature.Warning,
	"gateway-unadvertised":         feature.Error,
	"host-name-unresolved":         feature.Error,
	"ingress-certificate-expiring": feature.Error,
	"ingress-key-set-unavailable":  feature.Error,
	"ingress-listener-invalid":     feature.Error,
	"ingress-no-envoy":             feature.Error,
	"ingress-rejected":             feature.Error,
	"ingress-requests-fail":        feature.Error,
	"ingress-without-backend":      feature.Error,
	"latency-high":                 feature.Warning,
	"mtls-not-enforced":            feature.Warning,
	"mtls-not-offered":             feature.Error,
	"mtls-shared-servers":          feature.Warning,
	"network-without-gateway":      feature.Error,
	"no-healthy-endpoint":          feature.Error,
	"no-ready-gateway":             feature.Error,
	"path-down":                    feature.Error,
	"requests-failing":             feature.Warning,
	"requests-hanging":             feature.Warning,
	"requests-rejected":            feature.Warning,
	"route-without-backend":        feature.Error,
	"service-in-panic":             feature.Warning,
	"service-lost":                 feature.Error,
	"workload-certificate-invalid": feature.Error,
	"xds-certificate-rejected":     feature.Error,
	"xds-root-untrusted":           feature.Error,
}

// HurtsUsers reports whether a problem makes calls fail or slow now. The others are risks, or faults of the control plane.
func HurtsUsers(p *pb.Problem) bool { return hurts(p.GetSeverity(), p.GetCode()) }

func hurts(severity, code string) bool {
	least, listed := hurtsFrom[code]
	return listed && (severity == feature.Error || severity == least)
}

// Rank is lower for a problem that needs attention sooner. Those that hurt users come first, and then the severity decides.
// A replica that keeps being paused comes even before those, because nothing else that it finds is certain.
func Rank(severity, code string) int {
	if code == pausedCode && severity == feature.Warning {
		return -1
	}
	severities := []string{feature.Error, feature.Warning, feature.Info}
	rank := slices.Index(severities, severity)
	if !hurts(severity, code) {
		rank += len(severities)
	}
	return rank
}

// CompareProblems is the order in which every view lists problems.
func CompareProblems(a, b *pb.Problem) int {
	byRank := cmp.Compare(Rank(a.GetSeverity(), a.GetCode()), Rank(b.GetSeverity(), b.GetCode()))
	return cmp.Or(byRank, strings.Compare(a.GetCode(), b.GetCode()))
}
