package health

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/hide"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
)

const (
	// maxLoggedPerCode is the number of open problems of one code that get their own lines. One line stands for the others.
	maxLoggedPerCode = 10
	// A problem that returns within flapWindow is flapping. Its end is logged only when it has stayed away for that long.
	flapWindow = 5 * time.Minute
	// For settleTime after this replica has started, or after a replica or a region has joined, the control plane is expected
	// to have problems, such as a region whose agent has not started yet.
	settleTime = time.Minute
	// After a burst of logBurst lines, one line is logged in each logInterval. The others wait for a later examination.
	logBurst, logInterval = 100, 5 * time.Second
	// maxLoggedText limits a subject and a message, in characters.
	maxLoggedText = 500
	// otherSubjects is the subject of the line that stands for the problems beyond maxLoggedPerCode.
	otherSubjects = "others"
)

// problemLog writes a line when a warning or an error begins, and one when it ends.
type problemLog struct {
	log   *slog.Logger
	limit *rate.Limiter
	// open has the problems whose beginning was logged, and ended has the times of those that ended within flapWindow.
	open  map[problemID]*loggedProblem
	ended map[problemID]time.Time
	// members is the number of regions and replicas at the last examination, and settled is when settleTime is over.
	members int
	settled time.Time
}

type loggedProblem struct {
	problem *pb.Problem // its latest description
	level   slog.Level  // the highest at which it was logged
	began   time.Time
	// missing is the time of the first examination that no longer found it. It is zero while the problem is found.
	missing  time.Time
	flapping bool
}

func newProblemLog(log *slog.Logger) *problemLog {
	return &problemLog{
		log:     log,
		limit:   rate.NewLimiter(rate.Every(logInterval), logBurst),
		open:    map[problemID]*loggedProblem{},
		ended:   map[problemID]time.Time{},
		members: -1,
	}
}

// note logs how the warnings and errors, the most urgent first, differ from the earlier ones. members counts regions and replicas.
func (l *problemLog) note(now time.Time, members int, problems []*pb.Problem) {
	if members > l.members {
		l.settled = now.Add(settleTime)
	}
	l.members = members
	maps.DeleteFunc(l.ended, func(_ problemID, at time.Time) bool { return now.Sub(at) >= flapWindow })

	problems = l.abridge(problems)
	found := map[problemID]bool{}
	for _, p := range problems {
		found[idOf(p)] = true
	}
	// The ends come first, so that the open problems cannot pile up while the rate is limited.
	byName := func(a, b problemID) int {
		return cmp.Or(cmp.Compare(a.code, b.code), cmp.Compare(a.subject, b.subject))
	}
	for _, id := range slices.SortedFunc(maps.Keys(l.open), byName) {
		if !found[id] {
			l.noteMissing(id, now)
		}
	}
	for _, p := range problems {
		l.noteFound(p, now)
	}
}

// abridge replaces the problems beyond maxLoggedPerCode with one for each code. It keeps those that were logged already,
// because they would otherwise seem to have ended.
func (l *problemLog) abridge(problems []*pb.Problem) (out []*pb.Problem) {
	listed := map[string]int{}
	for _, p := range problems {
		if l.open[idOf(p)] != nil {
			listed[p.GetCode()]++
		}
	}
	standIns, others := map[string]*pb.Problem{}, map[string]int{}
	for _, p := range problems {
		switch code := p.GetCode(); {
		case l.open[idOf(p)] != nil:
			out = append(out, p)
		case listed[code] < maxLoggedPerCode:
			listed[code]++
			out = append(out, p)
		default:
			others[code]++
			if standIns[code] == nil {
				standIns[code] = &pb.Problem{Severity: p.GetSeverity(), Code: code, Subject: otherSubjects}
				out = append(out, standIns[code])
			}
		}
	}
	for code, p := range standIns {
		p.Found = fmt.Sprintf("%d more have the same problem; run federator check", others[code])
	}
	return out
}

func (l *problemLog) noteFound(p *pb.Problem, now time.Time) {
	id, level := idOf(p), l.levelOf(p, now)
	known := l.open[id]
	if known == nil {
		_, flapping := l.ended[id]
		var more []any
		if flapping {
			more = []any{"flapping", true}
		}
		if l.write(now, level, "problem began", p, more...) {
			l.open[id] = &loggedProblem{problem: p, level: level, began: now, flapping: flapping}
		}
		return
	}
	known.problem, known.missing = p, time.Time{}
	if level > known.level && l.write(now, level, "problem continues", p) {
		known.level = level
	}
}

func (l *problemLog) noteMissing(id problemID, now time.Time) {
	known := l.open[id]
	if known.missing.IsZero() {
		known.missing = now
	}
	if known.flapping && now.Sub(known.missing) < flapWindow {
		return
	}
	if l.write(now, slog.LevelInfo, "problem ended", known.problem, "lasted", known.missing.Sub(known.began).Round(time.Second).String()) {
		delete(l.open, id)
		l.ended[id] = known.missing
	}
}

// levelOf returns the level of a problem's severity, except for what every federation goes through while it is set up.
func (l *problemLog) levelOf(p *pb.Problem, now time.Time) slog.Level {
	switch {
	case p.GetCode() == "few-replicas", now.Before(l.settled) && !HurtsUsers(p):
		return slog.LevelInfo
	case p.GetSeverity() == feature.Error:
		return slog.LevelError
	}
	return slog.LevelWarn
}

// write logs a line, unless too many were logged recently.
func (l *problemLog) write(now time.Time, level slog.Level, event string, p *pb.Problem, more ...any) bool {
	if !l.limit.AllowN(now, 1) {
		return false
	}
	l.log.With(
		"code", p.GetCode(),
		"severity", p.GetSeverity(),
		"subject", brief.Characters(p.GetSubject(), maxLoggedText),
		"message", brief.Characters(hide.InMessage(p.GetFound()), maxLoggedText),
	).Log(context.Background(), level, event, more...)
	return true
}
