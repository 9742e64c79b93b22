package rotator

import (
	"time"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var codeRemovedTrusted = problem.Trust.Declare("removed-region-trusted", problem.Error|problem.Warning|problem.Info,
	"Workloads still accept a removed region", problem.See("certificates.md#after-the-removal-of-a-region"))

// bundleReload is the longest time until a workload loads a new bundle, which it does when it renews its certificate.
const bundleReload = identity.MaxWorkloadTTL / 2

// checkRemovedRegions reports how far the replacement of the roots that have certified a removed region has come.
func (a advisor) checkRemovedRegions(now time.Time) (out []feature.Problem) {
	for _, root := range a.Roots {
		loadedBy := root.Since.Add(bundleReload)
		if len(root.RemovedRegions) == 0 || root.Unbundled && now.After(loadedBy) {
			continue
		}
		p := feature.Problem{Severity: feature.Info, Code: codeRemovedTrusted, Subject: "root " + root.ID.Short(),
			Expected: "workloads refuse the certificates of the removed region " + brief.List(root.RemovedRegions, maxNamed),
			Found:    "step 1 of 2: the root is being replaced",
			Action:   seeRotation + "it continues by itself",
			Affects:  feature.OfRegion(a.CA.GetAuthorityRegion())}
		if root.Unbundled {
			p.Found = "step 2 of 2: the old root has left the bundle, which all workloads load by " + loadedBy.UTC().Format(time.RFC3339)
			p.Action = "wait, or restart the servers, so that they load the bundle now"
		} else if root.Phase == rotation.Active {
			a.addObstacle(&p)
		}
		out = append(out, p)
	}
	return out
}

// addObstacle adds what the next root waits for: something that needs an operator, or else the last of the workloads.
func (a advisor) addObstacle(p *feature.Problem) {
	var last *pb.RotationWait
	for _, w := range a.waits {
		remedy, needsOperator := a.stalled(w)
		switch why := rotation.Why(w.GetWhy()); {
		case rotation.Level(w.GetLevel()) != rotation.Root, why == rotation.Behind:
			continue
		case why == rotation.Files, why == rotation.Caches:
			if w.GetUntil().AsTime().After(last.GetUntil().AsTime()) {
				last = w
			}
			continue
		case why == rotation.Paused:
			p.Action = "run " + a.inAuthority("federator ca resume")
		case needsOperator:
			p.Action = remedy.Action
		default:
			p.Action = seeRotation + "wait. " + a.withoutWorkloads()
		}
		p.Severity = feature.Error
		p.Found += ", which is blocked: " + w.GetText()
		return
	}
	if last != nil {
		p.Severity = feature.Warning
		p.Found += ", which waits for the " + last.GetText()
		p.Action = seeRotation + "wait until the workloads have the next root. " + a.withoutWorkloads()
	}
}

func (a advisor) withoutWorkloads() string {
	return "To finish sooner, renew the certificates of all workloads, and then run " + a.inAuthority("federator ca rotate root --without-workloads")
}
