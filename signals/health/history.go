package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
)

// A history has at most so many open problems, and so many that have cleared.
const maxOpen, maxCleared = 250, 250

// Episode is the time for which a warning or an error was found.
type Episode struct {
	// Problem is its first description at its worst severity, because the last one tells of the recovery. It must not be changed.
	Problem *pb.Problem
	// Opened and Cleared are when it was first found, and when it no longer was. Cleared is zero while it is open.
	Opened, Cleared time.Time
}

// problemID identifies a problem over time, while its severity and its texts change.
type problemID struct{ code, subject string }

func idOf(p *pb.Problem) problemID { return problemID{p.GetCode(), p.GetSubject()} }

// distinctProblems returns each problem of the replica and of its region once, in the order of [CompareProblems].
func (e *Examination) distinctProblems() []*pb.Problem {
	all := slices.SortedStableFunc(slices.Values(e.Unabridged), CompareProblems)
	seen := map[problemID]bool{}
	return slices.DeleteFunc(all, func(p *pb.Problem) bool {
		repeated := seen[idOf(p)]
		seen[idOf(p)] = true
		return repeated || isSummary(p)
	})
}

func (e *Examination) warningsAndErrors() []*pb.Problem {
	return slices.DeleteFunc(e.distinctProblems(), func(p *pb.Problem) bool { return p.GetSeverity() == feature.Info })
}

// history remembers when problems began and ended. The zero value is empty.
type history struct {
	open    []Episode
	cleared []Episode // the latest last
}

// outageStages are the codes that the loss of a region passes through, from the mildest to the worst. They are one episode.
var outageStages = []string{"region-silent", "region-control-plane-lost", "region-out"}

// episodeOf is like idOf, but is the same for all stages of an outage.
func episodeOf(p *pb.Problem) problemID {
	if slices.Contains(outageStages, p.GetCode()) {
		return problemID{outageStages[0], p.GetSubject()}
	}
	return idOf(p)
}

// worseOf returns the more severe of two descriptions of an episode, or else the earlier one, which may be nil.
func worseOf(earlier, later *pb.Problem) *pb.Problem {
	stage := func(p *pb.Problem) int { return slices.Index(outageStages, p.GetCode()) }
	if earlier == nil || cmp.Or(cmp.Compare(rankOf(later), rankOf(earlier)), cmp.Compare(stage(earlier), stage(later))) < 0 {
		return later
	}
	return earlier
}

// note compares the open problems with the warnings and errors that exist now.
func (h *history) note(now time.Time, problems []*pb.Problem) {
	found := make(map[problemID]*pb.Problem, len(problems))
	var isolation problemID
	for _, p := range problems {
		found[episodeOf(p)] = worseOf(found[episodeOf(p)], p)
		if p.GetCode() == feature.CodeIsolated.String() {
			isolation = idOf(p)
		}
	}
	var open []Episode
	for _, episode := range h.open {
		id := episodeOf(episode.Problem)
		if found[id] == nil && episode.Problem.GetCode() == outageStages[0] {
			id = isolation // a region that is cut off first finds the others silent
		}
		p := found[id]
		if p == nil {
			episode.Cleared = now
			h.cleared = append(h.cleared, episode)
			continue
		}
		delete(found, id)
		episode.Problem = worseOf(episode.Problem, p)
		open = append(open, episode)
	}
	for _, p := range problems {
		if worst := found[episodeOf(p)]; worst != nil && len(open) < maxOpen {
			open = append(open, Episode{Problem: worst, Opened: now})
			delete(found, episodeOf(p))
		}
	}
	h.open = open
	h.cleared = slices.Delete(h.cleared, 0, max(0, len(h.cleared)-maxCleared))
}

// History returns the warnings and errors since the replica started, those that opened last first.
func (m *Monitor) History() []Episode {
	m.mu.Lock()
	all := slices.Concat(m.history.open, m.history.cleared)
	m.mu.Unlock()
	slices.SortStableFunc(all, func(a, b Episode) int { return b.Opened.Compare(a.Opened) })
	return all
}
