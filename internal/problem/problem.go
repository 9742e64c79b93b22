// Package problem declares the codes of the problems that "federator check" reports.
//
// A package declares each of its codes once, in a package-level variable next to the code that reports it:
//
//	var codeDiskSlow = problem.Declare("disk-slow", problem.Warning, "Disk is slow", "Writes to the disk take too long.")
//
// A finding needs a [Code], and only a declaration returns one. The web page takes its titles from the declarations,
// and "make manual" writes docs/problems.md from them.
package problem

import (
	"maps"
	"slices"
	"strings"
)

// Code identifies a kind of problem.
type Code struct{ name string }

// String returns the code as users and other replicas see it, such as "disk-slow".
func (c Code) String() string { return c.name }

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

// Declaration describes a kind of problem.
type Declaration struct {
	Code       string
	Severities Severities
	// Title says in a few words what is wrong. It is plain text.
	Title string
	// Meaning is the text for docs/problems.md, in Markdown.
	Meaning string
}

// registry has declarations by their code. It is written only while packages are initialized, so it needs no lock.
type registry map[string]Declaration

// The two lists are separate because some released codes, such as "isolated", are in both.
var ofReplicas, ofClusters = registry{}, registry{}

// Declare declares a problem that replicas report. It panics if the code is already declared.
func Declare(code string, severities Severities, title, meaning string) Code {
	return ofReplicas.add(Declaration{code, severities, title, meaning})
}

// DeclareForCluster is like [Declare] for a problem that the command line finds in a Kubernetes cluster.
func DeclareForCluster(code string, severities Severities, title, meaning string) Code {
	return ofClusters.add(Declaration{code, severities, title, meaning})
}

func (r registry) add(d Declaration) Code {
	if _, exists := r[d.Code]; exists {
		panic("the problem " + d.Code + " is declared twice")
	}
	r[d.Code] = d
	return Code{d.Code}
}

func (r registry) sorted() []Declaration {
	return slices.SortedFunc(maps.Values(r), func(a, b Declaration) int { return strings.Compare(a.Code, b.Code) })
}

// OfReplicas returns what the packages of this program have passed to [Declare], ordered by code.
func OfReplicas() []Declaration { return ofReplicas.sorted() }

// OfClusters returns what the packages of this program have passed to [DeclareForCluster], ordered by code.
func OfClusters() []Declaration { return ofClusters.sorted() }

// Lookup returns the declaration of a code that a replica has reported. A newer replica can report an unknown code.
func Lookup(code string) (Declaration, bool) {
	d, known := ofReplicas[code]
	return d, known
}
