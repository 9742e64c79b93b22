// Package problem declares the kinds of problems that "federator check" reports, on replicas and in Kubernetes clusters alike.
//
// A package declares each of its kinds once, in a package-level variable next to the code that finds it:
//
//	var codeStreamStale = problem.Regions.Declare("stream-stale", problem.Warning, "Region's data is stale",
//		problem.See("../operate/recover.md#data-of-a-region-is-stale"), problem.Follows(problem.PausedReplica))
//
// That code reports whatever it sees, and knows nothing of other problems. The declaration says when a finding shows, what
// hides it, and what it follows from. The web page takes its titles from the declarations, and "make manual" writes
// docs/reference/problems.md from them.
package problem

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// Kind describes a kind of problem. It is never changed after its declaration.
type Kind struct {
	// Code identifies it for users and for other replicas, such as "disk-slow".
	Code string
	// Title says in a few words what is wrong. It is plain text.
	Title      string
	Topic      Topic
	Severities Severities

	// Options set the remaining fields, and describe them.
	Manual                              string
	Impact                              Impact
	Follows, HiddenBy                   []Cause
	ShowsAfter, InformsAfter, EndsAfter time.Duration
}

// String returns the code.
func (k *Kind) String() string { return k.Code }

// Severities is the set of severities with which a problem can be reported.
type Severities uint8

// The severities, worst first.
const (
	Error Severities = 1 << iota
	Warning
	Info
)

// Names returns the severities as findings spell them, worst first.
func (s Severities) Names() (names []string) {
	for i, name := range []string{"error", "warning", "info"} {
		if s&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// Worst returns the first of the [Severities.Names].
func (s Severities) Worst() string { return s.Names()[0] }

// kinds is written only while packages are initialized, so it needs no lock.
var kinds = map[string]*Kind{}

// Declare declares a kind of problem. It panics if the code is already declared.
func (t Topic) Declare(code string, severities Severities, title string, options ...Option) *Kind {
	if kinds[code] != nil {
		panic("the problem " + code + " is declared twice")
	}
	k := &Kind{Code: code, Title: title, Topic: t, Severities: severities}
	for _, set := range options {
		set(k)
	}
	kinds[code] = k
	return k
}

// All returns the kinds that the packages of this program declare, ordered by code.
func All() []*Kind {
	return slices.SortedFunc(maps.Values(kinds), func(a, b *Kind) int { return strings.Compare(a.Code, b.Code) })
}

// Lookup returns the kind of a code. It is empty for an unknown code, which a replica of another release can report.
func Lookup(code string) *Kind {
	if k := kinds[code]; k != nil {
		return k
	}
	return &Kind{}
}

// Option sets a field of a [Kind].
type Option func(*Kind)

// See names the page of the manual that explains the problem, relative to docs/reference.
func See(link string) Option { return func(k *Kind) { k.Manual = link } }

// Follows lists the problem beneath one of these causes, if that is found too.
func Follows(causes ...Cause) Option { return func(k *Kind) { k.Follows = causes } }

// HiddenBy drops the problem if the same replica finds one of these causes, which makes the finding wrong or meaningless.
func HiddenBy(causes ...Cause) Option { return func(k *Kind) { k.HiddenBy = causes } }

// ShowsAfter drops a finding until it has lasted so long. Like the other times, it counts from the finding's Since.
func ShowsAfter(d time.Duration) Option { return func(k *Kind) { k.ShowsAfter = d } }

// InformsAfter lowers a finding to information when it is so old.
func InformsAfter(d time.Duration) Option { return func(k *Kind) { k.InformsAfter = d } }

// EndsAfter drops a finding when it is so old.
func EndsAfter(d time.Duration) Option { return func(k *Kind) { k.EndsAfter = d } }

// Impact says what a problem does besides being a risk, or a fault of the control plane. It decides the order of problems.
type Impact int

// The impacts.
const (
	// HurtsAsError means that calls fail or are slow when the problem is an error, and HurtsAsWarning also when it is a warning.
	HurtsAsError Impact = iota + 1
	HurtsAsWarning
	// Misleads means that the other findings are uncertain. As a warning the problem comes first, and as information it shows
	// only if another one follows from it.
	Misleads
)

// Has sets the impact.
func Has(impact Impact) Option { return func(k *Kind) { k.Impact = impact } }
