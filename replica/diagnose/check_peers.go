package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeReplicaDead = problem.Replicas.Declare("replica-dead", problem.Warning, "Replica is down",
		problem.See("../operate/recover-replica.md#a-replica-died"), problem.Follows(problem.PausedReplica, problem.LostRegion),
		problem.HiddenBy(problem.LostRegion))
	codeClockSkew = problem.Replicas.Declare("clock-skew", problem.Error|problem.Warning, "Clocks differ",
		problem.See("../operate/recover-replica.md#clocks-are-wrong"), problem.Follows(problem.PausedReplica))
	codeProtocolRange = problem.Replicas.Declare("protocol-range", problem.Error, "Replica does not support the region's protocol")
	codeReplicaTooOld = problem.Replicas.Declare("replica-too-old", problem.Error, "Replica runs a release that is too old",
		problem.See("../install/upgrade.md#older-releases"))
	codeRegionSilent = problem.Regions.Declare("region-silent", problem.Warning, "Region does not answer",
		problem.See("../operate/recover.md#a-region-is-unreachable"), problem.Follows(problem.PausedReplica))
	codeRegionControlPlaneLost = problem.Regions.Declare("region-control-plane-lost", problem.Error, "Region's replicas are unreachable",
		problem.See("../operate/recover.md#a-region-is-unreachable"), problem.Follows(problem.PausedReplica))
	codeRegionOut = problem.Regions.Declare("region-out", problem.Error, "Region is down",
		problem.See("../operate/recover.md#a-region-is-unreachable"), problem.Follows(problem.PausedReplica))
	codeRegionUnknown = problem.Regions.Declare("region-unknown", problem.Warning, "No data has arrived from a region",
		problem.See("../operate/recover.md#data-of-a-region-is-stale"), problem.HiddenBy(problem.LostRegion))
	codeStreamStale = problem.Regions.Declare("stream-stale", problem.Warning, "Region's data is stale",
		problem.See("../operate/recover.md#data-of-a-region-is-stale"), problem.Follows(problem.PausedReplica, problem.LostRegion),
		problem.HiddenBy(problem.LostRegion))
	codeStreamLag = problem.Regions.Declare("stream-lag", problem.Warning, "Replication from a region lags",
		problem.See("../operate/recover.md#data-of-a-region-is-stale"), problem.Follows(problem.PausedReplica),
		problem.HiddenBy(problem.LostRegion))
)

// outAction is the advice for a region of which no endpoint answers either. Blocked gossip alone would not cause that.
const outAction = "check whether its machines and replicas are running, and whether the network or a firewall has cut them off. " +
	"Failover needs no command, and the region reconnects by itself. See when its replicas last answered: federator members"

// CheckReach reports the unreachable regions. If all other regions are unreachable, it reports this region as isolated instead.
func (v *View) CheckReach() []feature.Problem {
	if v.Conditions.Isolated {
		return []feature.Problem{v.isolatedProblem()}
	}
	unreachable := slices.DeleteFunc(slices.Clone(v.Regions), func(r *RegionView) bool { return r.Own || r.removed() || r.Reach == catalog.Reachable })
	if len(unreachable) >= minSplit { // so many regions are reported together, as one network partition
		return []feature.Problem{v.splitProblem(unreachable)}
	}
	var out []feature.Problem
	for _, r := range unreachable {
		p := feature.Problem{Severity: severe, Code: reachCodes[r.Reach], Subject: "region " + r.Name,
			Expected: "its replicas answer heartbeats", Found: v.note(r), Since: r.Since}
		p.Affects = feature.OfRegion(r.Name)
		p.Action = "check whether its replicas are running and their gossip ports are reachable over UDP; see when they last answered: federator members"
		if r.hasNoData() {
			p.Action = startNewRegion + p.Action
		}
		switch r.Reach {
		case catalog.Silent:
			p.Severity = warning
		case catalog.ControlPlaneLost:
			p.Found += v.failingProbes(r.Name)
			p.Action += v.locateAdvice(r)
		case catalog.Out:
			if !r.hasNoData() {
				p.Action = outAction
			}
			p.Action += v.locateAdvice(r) + v.removalAdvice(r)
		}
		if v.awaitsStream(r) {
			p.Expected = "heartbeats and a replication stream"
			p.Action = awaitedStreamAction
		}
		if v.isReturning(r) {
			p.Expected = returningExpected
			p.Found = v.note(r)
			p.Action = returningAction
		}
		out = append(out, p)
	}
	return out
}

// isRemoved reports whether this region knows that it was removed from the federation.
func (v *View) isRemoved() bool {
	by, _ := v.removedBy()
	own := v.region(v.Self.Region)
	return by != "" || own != nil && own.removed() || v.isRevoked()
}

func (v *View) otherRegions() []*RegionView {
	return slices.DeleteFunc(slices.Clone(v.Regions), func(r *RegionView) bool { return r.Own || r.removed() })
}

// locateAdvice returns the sentence that says how to find some unreachable regions after a restore. A removed region has none,
// because the others refuse it.
func (v *View) locateAdvice(lost ...*RegionView) string {
	if v.isRemoved() {
		return ""
	}
	contact := v.Self.PeerAddress // of the authority region, unless that is unreachable too
	for _, m := range v.Members {
		if r := v.region(m.Replica.Region); r != nil && r.Authority && m.Liveness == "alive" {
			contact = m.PeerAddress
		}
	}
	return ". If " + strings.Join(namesOf(lost), " or ") + " was restored from a backup, run in that region: federator region locate " + contact
}

// locateAuthorityAdvice is like locateAdvice for many regions. Only the authority region needs to be told, if it is among them.
func (v *View) locateAuthorityAdvice(lost []*RegionView) string {
	if i := slices.IndexFunc(lost, func(r *RegionView) bool { return r.Authority }); i >= 0 {
		return v.locateAdvice(lost[i])
	}
	return ""
}

// removalAdvice returns the sentence that says how to go on without some unreachable regions. A removed region has none, because
// the others are not lost, and a takeover would split the federation.
func (v *View) removalAdvice(lost ...*RegionView) string {
	if v.isRemoved() {
		return ""
	}
	var commands []string
	if slices.ContainsFunc(lost, func(r *RegionView) bool { return r.Authority || r.designated }) { // such a region cannot be removed
		commands = append(commands, "federator ca takeover --key-file RECOVERY-KEY")
	}
	verb, force := " is", ""
	if len(lost) > 1 { // they cannot agree to each other's removal
		verb, force = " are", " --force"
	}
	for _, r := range lost {
		commands = append(commands, "federator region delete "+r.Name+force)
	}
	return ". Only if " + strings.Join(namesOf(lost), " and ") + verb + " permanently lost, run " + strings.Join(commands, ", and then ")
}

func namesOf(regions []*RegionView) (names []string) {
	for _, r := range regions {
		names = append(names, r.Name)
	}
	return names
}

// startNewRegion precedes the advice for a region without data. A region is a member before its first replica has started.
const startNewRegion = "if that region has just joined, start its agent; otherwise "

func (r *RegionView) hasNoData() bool { return r.Version == (catalog.Version{}) }

func (v *View) isolatedProblem() feature.Problem {
	p := feature.Problem{
		Code:     feature.CodeIsolated,
		Subject:  v.regionSubject(),
		Affects:  feature.OfRegion(v.Self.Region),
		Expected: "an answer from at least one other region",
		Found:    "all other regions are unreachable, so the fault is probably here; their last known state is served, marked stale",
		Action: "check whether this region can reach the others: UDP to their gossip ports, and TCP to their peer ports; " +
			"see when they last answered: federator members",
		Since: v.isolatedSince(),
	}
	others := v.otherRegions()
	if len(others) > 0 && len(others) < minSplit {
		p.Action += v.locateAdvice(others...) + v.removalAdvice(others...)
	} else {
		p.Action += v.locateAuthorityAdvice(others)
	}
	switch {
	case slices.ContainsFunc(others, v.isReturning):
		p.Expected = returningExpected
		p.Found = "another region " + returningNote
		p.Action = returningAction
	case slices.ContainsFunc(v.Regions, v.awaitsStream):
		p.Action = awaitedStreamAction
	case len(others) == 1 && others[0].hasNoData():
		p.Found = fmt.Sprintf("the only other region, %s, is unreachable, and no data has arrived from it", others[0].Name)
		p.Action = startNewRegion + p.Action
	case len(others) == 1:
		p.Found = fmt.Sprintf("the only other region, %s, is down, or this one is cut off; its last known state is served, marked stale", others[0].Name)
	}
	return p
}

const awaitedStreamAction = "heartbeats pass, so the gossip ports are open; if this lasts more than a few seconds, check TCP to the peer ports, " +
	"and whether the path loses packets or drops large ones (MTU)"

// awaitsStream reports whether the replicas of an unreachable region answer heartbeats again, and only its stream is missing.
func (v *View) awaitsStream(r *RegionView) bool {
	return v.answersAgain(r) && !v.hasFreshStream(r)
}

const (
	returningExpected = "steady answers to heartbeats for a few seconds"
	returningNote     = "is returning: its replicas answer again, and its stream is up to date"
	returningAction   = "wait a few seconds; if this lasts, check whether the path loses packets"
)

// isReturning reports whether an unreachable region has its heartbeats and its stream back, and only has to keep answering.
func (v *View) isReturning(r *RegionView) bool {
	return !r.Since.IsZero() && v.answersAgain(r) && v.hasFreshStream(r) && r.Link.Synced
}

func (v *View) hasFreshStream(r *RegionView) bool {
	return r.Link != nil && v.Now.Sub(r.Link.LastEvent) < freshFor
}

func (v *View) answersAgain(r *RegionView) bool {
	if r.Reach == catalog.Reachable {
		return false
	}
	return slices.ContainsFunc(v.Members, func(m MemberView) bool {
		return m.Replica.Region == r.Name && m.LastEvidence.After(r.Since) && v.Now.Sub(m.LastEvidence) < 2*time.Second
	})
}

func (v *View) isolatedSince() (since time.Time) {
	for _, r := range v.Regions {
		if !r.Own && r.Since.After(since) {
			since = r.Since
		}
	}
	return since
}

// maxStreamLag is the lag of a stream, in changes, at which check reports it.
const maxStreamLag = 100

// checkStreams reports the regions whose data is not fresh.
func (v *View) checkStreams() (out []feature.Problem) {
	for _, r := range v.otherRegions() {
		p := feature.Problem{Code: codeStreamStale, Subject: "region " + r.Name,
			Expected: "an update from its replication stream within " + freshFor.String()}
		p.Affects = feature.OfRegion(r.Name)
		p.Action = "check that its peer ports are reachable over TCP, and read the logs in both regions"
		if r.Link != nil {
			p.Found, p.Since = r.Link.Error, r.Link.LastEvent
		}
		switch {
		case r.hasNoData():
			p.Action = startNewRegion + "check whether it is running and its peer ports are reachable over TCP; " +
				"see the stream's error: federator status" + v.removalAdvice(r)
			p.Code, p.Found = codeRegionUnknown, strings.TrimSuffix("no data has arrived from this region: "+p.Found, ": ")
		case v.freshness(r) != "fresh":
			p.Found = strings.TrimPrefix(v.note(r)+": "+p.Found, ": ")
		case r.Link != nil && r.Link.Lag() >= maxStreamLag:
			p.Code, p.Found, p.Since = codeStreamLag, fmt.Sprintf("%d changes have not arrived yet", r.Link.Lag()), time.Time{}
			p.Action = "wait; if the lag grows, check the bandwidth between the regions"
		default:
			continue
		}
		out = append(out, p)
	}
	return out
}

// checkRemoteReplicas reports dead replicas of other regions.
func (v *View) checkRemoteReplicas() (out []feature.Problem) {
	for _, m := range v.Members {
		if m.Replica.Region == v.Self.Region || m.Liveness != "dead" {
			continue
		}
		path := "UDP at " + m.GossipAddress
		if gossip.TCPOnly(m.GossipAddress) || gossip.TCPOnly(v.Self.GossipAddress) {
			path = "TCP at " + m.PeerAddress
		}
		out = append(out, feature.Problem{Code: codeReplicaDead,
			Subject: "replica " + m.Replica.Region + "/" + m.Replica.Name, Expected: "the replica answers heartbeats",
			Found:  "no answer, although other replicas of its region answer",
			Action: "check whether it is running and reachable over " + path, Since: m.LastEvidence, Affects: feature.OfRegion(m.Replica.Region)})
	}
	return out
}

// toleratedSkew is the largest clock skew that check does not report.
const toleratedSkew = time.Second

func (v *View) checkClocks() (out []feature.Problem) {
	peers := 0
	for _, m := range v.Members {
		if m.Self || m.LastEvidence.IsZero() {
			continue
		}
		peers++
		if m.Skew.Abs() <= toleratedSkew {
			continue
		}
		p := feature.Problem{Severity: warning, Code: codeClockSkew, Subject: "replica " + m.Replica.Region + "/" + m.Replica.Name,
			Affects:  feature.OfRegion(m.Replica.Region),
			Expected: "clocks within " + toleratedSkew.String(), Found: describeSkew(m.Skew), Action: "synchronize its clock and the clock of this replica with NTP"}
		if m.Skew.Abs() > state.MaxClockSkew {
			p.Severity = severe
			p.Expected = fmt.Sprintf("clocks within %s; above %s, joins and TLS connections can fail", toleratedSkew, state.MaxClockSkew)
		}
		out = append(out, p)
	}
	if len(out) > 1 && 2*len(out) > peers { // most clocks differ from this one, so this one is probably wrong
		for i := range out {
			out[i].Action = fmt.Sprintf("set the clock of this replica (%s) with NTP: it differs from most other replicas", v.Self.Name)
		}
	}
	return out
}

func describeSkew(skew time.Duration) string {
	if skew < 0 {
		return brief.About(-skew).String() + " behind this replica's clock"
	}
	return brief.About(skew).String() + " ahead of this replica's clock"
}

// checkBuilds reports replicas whose protocol versions do not fit their region.
func (v *View) checkBuilds() (out []feature.Problem) {
	for _, m := range v.Members {
		name := m.Replica.Region + "/" + m.Replica.Name
		isSelf := m.Replica.Region == v.Self.Region && m.Replica.Name == v.Self.Name // its record is outdated just after an upgrade
		if err := raftprotocol.CheckPeer("replica "+name, m.MaxProtocol); err != nil && !isSelf {
			out = append(out, feature.Problem{
				Code:     codeReplicaTooOld,
				Subject:  "replica " + name,
				Affects:  feature.OfRegion(m.Replica.Region),
				Expected: "release " + raftprotocol.OldestPeerRelease + " or later",
				Found:    err.Error(),
				Action:   "upgrade it and start it, or remove it if it is permanently lost; until then, this replica refuses its calls",
			})
			continue
		}
		if m.Replica.Region != v.Self.Region {
			continue
		}
		if m.MinProtocol > v.About.Protocol || m.MaxProtocol < v.About.Protocol {
			out = append(out, feature.Problem{Code: codeProtocolRange, Subject: "replica " + m.Replica.Name,
				Affects:  feature.OfRegion(v.Self.Region),
				Expected: fmt.Sprintf("it supports protocol %d, which the region uses", v.About.Protocol),
				Found:    fmt.Sprintf("it supports protocols %d to %d", m.MinProtocol, m.MaxProtocol),
				Action:   "run a release on that replica that supports the protocol"})
		}
	}
	return out
}

var reachCodes = map[catalog.Reach]*problem.Kind{
	catalog.Silent:           codeRegionSilent,
	catalog.ControlPlaneLost: codeRegionControlPlaneLost,
	catalog.Out:              codeRegionOut,
}
