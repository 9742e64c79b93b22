package health

import (
	"slices"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
)

// Level says how healthy something is. A greater level is worse.
type Level int

// The levels. A known fault is worse than a missing fact, so that the missing fact does not hide it.
const (
	Healthy Level = iota
	Unknown
	Degraded
	Unhealthy
)

func (l Level) String() string { return [...]string{"healthy", "unknown", "degraded", "unhealthy"}[l] }

// maxReasons is how many reasons a [Health] lists.
const maxReasons = 5

// Health is a level with its reasons. The zero value is healthy.
type Health struct {
	Level Level
	// Reasons are the first ones, the worst first. More counts the others.
	Reasons []Reason
	More    int
}

// Reason says why something is not healthy.
type Reason struct {
	Level Level
	// Code is that of a problem of check, or empty.
	Code string
	// Subject may be empty.
	Subject, Text string
	// Service is set if the reason is about exactly one.
	Service string
}

func (r Reason) String() string {
	if r.Subject == "" {
		return r.Text
	}
	return r.Subject + ": " + r.Text
}

// With returns the health with one more reason, which follows the others of its level. It does not change h.
func (h Health) With(r Reason) Health {
	if r.Level == Healthy || slices.Contains(h.Reasons, r) {
		return h
	}
	h.Level = max(h.Level, r.Level)
	at := len(h.Reasons)
	for at > 0 && h.Reasons[at-1].Level < r.Level {
		at--
	}
	if len(h.Reasons) == maxReasons {
		h.More++
	}
	if at < maxReasons {
		h.Reasons = slices.Concat(h.Reasons[:at], []Reason{r}, h.Reasons[at:min(len(h.Reasons), maxReasons-1)])
	}
	return h
}

// has reports whether a listed reason is a problem with the code and the level of r.
func (h Health) has(r Reason) bool {
	return slices.ContainsFunc(h.Reasons, func(o Reason) bool { return o.Code == r.Code && o.Level == r.Level })
}

// Texts returns one line for each listed reason.
func (h Health) Texts() []string {
	return lists.Strings(h.Reasons)
}

// ReasonOf returns what a problem means for health. Its level is healthy if the problem is only information.
func ReasonOf(p *pb.Problem) Reason {
	r := Reason{Level: Unhealthy, Code: p.GetCode(), Subject: p.GetSubject(), Text: p.GetFound()}
	if len(p.GetServices()) == 1 {
		r.Service = p.GetServices()[0]
	}
	switch severity := p.GetSeverity(); {
	case severity == feature.Warning:
		r.Level = Degraded
	case severity == feature.Info && p.GetCode() == "replica-unchecked":
		r.Level = Unknown
	case severity == feature.Info:
		r.Level = Healthy
	}
	return r
}
