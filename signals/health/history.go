package health

import (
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

// note compares the open problems with the warnings and errors that exist now.
func (h *history) note(now time.Time, problems []*pb.Problem) {
	found := make(map[problemID]*pb.Problem, len(problems))
	for _, p := range problems {
		found[idOf(p)] = p
	}
	var open []Episode
	for _, episode := range h.open {
		p := found[idOf(episode.Problem)]
		if p == nil {
			episode.Cleared = now
			h.cleared = append(h.cleared, episode)
			continue
		}
		delete(found, idOf(p))
		if CompareProblems(p, episode.Problem) < 0 {
			episode.Problem = p
		}
		open = append(open, episode)
	}
	for _, p := range problems {
		if found[idOf(p)] != nil && len(open) < maxOpen {
			open = append(open, Episode{Problem: p, Opened: now})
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
