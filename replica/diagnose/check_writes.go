package diagnose

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/lostwrites"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/peering/token"
)

var (
	codeWriteRefused = problem.Regions.Declare("write-refused", problem.Error, "Another region's write was rejected",
		problem.See("../operate/recover-replica.md#clocks-are-wrong"))
	codeWriteAfterDeletion = problem.Regions.Declare("write-after-deletion", problem.Warning, "A deleted operator has written an object",
		problem.See("../operate/recover-replica.md#a-data-directory-from-a-copy"), problem.EndsAfter(brief.Day))
	codeWriteAhead = problem.Regions.Declare("write-ahead", problem.Warning, "Evacuation or maintenance is dated by a wrong clock",
		problem.See("../operate/recover-replica.md#clocks-are-wrong"))
)

// recordsLostWrite reports whether package lostwrites already reports a lost write of the object, so that checkWrites need not.
func (v *View) recordsLostWrite(key catalog.ObjectKey) bool {
	return slices.ContainsFunc(v.Features, func(s feature.Snapshot) bool {
		losses, _ := s.(lostwrites.Snapshot)
		return slices.ContainsFunc(losses, func(l lostwrites.Loss) bool { return l.Object == key.String() })
	})
}

func (v *View) checkWrites() (out []feature.Problem) {
	for key, lost := range v.Conflicts {
		if key.Kind == catalog.KindDistances { // the leader measures and writes them again
			continue
		}
		for _, o := range lost {
			if o.Object.Version.Region == v.Self.Region && v.recordsLostWrite(key) {
				continue
			}
			isDeleted := func(o *catalog.Object) bool { return o.ObjectKey == key && o.Deleted }
			if v.Now.Sub(o.At) >= lostwrites.Code.InformsAfter && slices.ContainsFunc(v.Objects, isDeleted) {
				continue // its history stays with its tombstone
			}
			what := "version"
			if o.Object.Deleted {
				what = "deletion"
			}
			found := fmt.Sprintf("the %s written in region %s by %s was overwritten by a concurrent write",
				what, o.Object.Version.Region, o.Object.Actor)
			out = append(out, lostwrites.Loss{Object: key.String(), Description: found, At: o.At}.Problem())
		}
	}
	for _, o := range v.Refused {
		p := feature.Problem{Code: codeWriteRefused, Subject: o.String(),
			Affects:  feature.OfRegion(o.Region),
			Expected: "a version that this region accepts", Found: "region " + o.Region + " wrote a version that was rejected: " + o.Reason,
			Action: "write the object again in another region"}
		if o.Skew != 0 {
			p.Expected, p.Action = "clocks within 5 minutes of each other", "set the clocks of region "+o.Region+" with NTP, and write the object again in that region"
		}
		out = append(out, p)
	}
	return slices.Concat(out, v.checkWritesOfDeletedOperators(), v.checkEndsFromWrongClocks())
}

// checkWritesOfDeletedOperators reports what an operator has changed after its deletion. A region that is cut off cannot refuse that.
func (v *View) checkWritesOfDeletedOperators() (out []feature.Problem) {
	deleted := map[string]time.Time{}
	for _, o := range v.Objects {
		if o.Kind == catalog.KindOperator && o.Deleted {
			deleted[o.Name] = time.Unix(0, o.Version.HLC)
		}
	}
	if len(deleted) == 0 {
		return nil
	}
	reported := map[string]bool{}
	report := func(subject, actor, did, region string, written time.Time) {
		writer, err := identity.ParseIDString(actor)
		at, isDeleted := deleted[writer.Name]
		if err != nil || writer.Kind != identity.Operator || !isDeleted || written.Sub(at) <= toleratedSkew || reported[subject] {
			return
		}
		reported[subject] = true
		out = append(out, feature.Problem{Code: codeWriteAfterDeletion, Subject: subject, Since: written,
			Expected: "only current operators make changes",
			Found: fmt.Sprintf("operator %s %s in region %s, %s after that operator was deleted",
				writer.Name, did, region, brief.About(written.Sub(at))),
			Action: fmt.Sprintf("undo the change if you do not want it. If you keep it, this warning ends a day after the change. "+
				"In region %s, review: federator audit --actor %s", region, actor)})
	}
	for _, o := range v.Objects {
		// Credentials are suspended instead, unless a replica of release 0.8 took part.
		isSuspended := (o.Kind == catalog.KindOperator || o.Kind == token.KindMachine) && v.About.Protocol >= raftprotocol.SignedVersions
		switch written := time.Unix(0, o.Version.HLC); {
		case o.Kind == catalog.KindProvenance || v.Now.Sub(written) > codeWriteAfterDeletion.EndsAfter:
		case o.Deleted:
			report(o.ObjectKey.String(), o.Actor, "deleted it", o.Version.Region, written)
		case !isSuspended:
			report(o.ObjectKey.String(), o.Actor, "wrote it", o.Version.Region, written)
		}
	}
	for _, e := range slices.Backward(v.Audit) { // applied services are not objects, so only their region knows who changed them
		if strings.HasPrefix(e.Detail, "apply-services:") {
			report(e.Target, e.Actor, "changed its applied services", v.Self.Region, e.Time)
		}
	}
	return out
}

// checkEndsFromWrongClocks reports the objects with an end that are dated in the future.
func (v *View) checkEndsFromWrongClocks() (out []feature.Problem) {
	for _, o := range v.Objects {
		if ahead := time.Unix(0, o.Version.HLC).Sub(v.Now); !o.Deleted && ahead > state.MaxClockSkew && hasEnd(o) {
			out = append(out, feature.Problem{Code: codeWriteAhead, Subject: o.ObjectKey.String(),
				Expected: "it ends after the time that was asked for",
				Found: fmt.Sprintf("region %s has dated it %s ahead; until then, it may last longer, or begin again when a replica restarts",
					o.Version.Region, brief.About(ahead)),
				Action: "set the clocks with NTP; then stop it, even if it is not listed, and start it again if you still need it"})
		}
	}
	return out
}

func hasEnd(o *catalog.Object) bool {
	var m maintenance.Spec
	return o.Kind == catalog.KindEvacuation || o.Kind == catalog.KindScopedEvacuation ||
		o.Kind == maintenance.StoredAs && json.Unmarshal(o.Spec, &m) == nil && !m.Until.IsZero()
}
