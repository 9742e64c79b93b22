// Package problem declares the codes of the problems that "federator check" reports.
//
// A package declares each of its codes once, in a package-level variable next to the code that reports it:
//
//	var codeDiskSlow = problem.Declare("disk-slow", problem.Warning, "Disk is slow", "Writes to the disk take too long.")
//
// A [Trait] at the end gives the problem its rank and its causes.
//
// A finding needs a [Code], and only a declaration returns one. The web page takes its titles from the declarations,
// and "make manual" writes docs/reference/problems.md from them.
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

// Trait says how a problem ranks among others, and how it can be their cause or their effect.
type Trait uint16

// The traits. A problem without any is a risk or a fault of the control plane, and stands by itself.
const (
	// HurtsAsError means that calls fail or are slow when the problem is an error, and HurtsAsWarning also when it is a warning.
	// Such problems are listed first.
	HurtsAsError Trait = 1 << iota
	HurtsAsWarning
	// Timeout is found when heartbeats, probes or calls between replicas take too long, so a paused replica can cause it.
	Timeout
	// OfRaft is a timeout of a whole region that one of its own replicas can cause.
	OfRaft
	// LostRegion can cause the problems of a region or a cluster (OfPlace), and those of a service's endpoints there (OfEndpoints).
	LostRegion
	OfPlace
	OfEndpoints
	// ServerFault says which servers of a service fail. It can cause a Symptom, which is what the callers see.
	ServerFault
	Symptom
	// CountsCalls means that the problem rests on counted calls, which show whether a certain caller is affected.
	CountsCalls
)

// Declaration describes a kind of problem.
type Declaration struct {
	Code       string
	Severities Severities
	// Title says in a few words what is wrong. It is plain text.
	Title string
	// Meaning is the text for docs/reference/problems.md, in Markdown.
	Meaning string
	traits  Trait
}

// registry has declarations by their code. It is written only while packages are initialized, so it needs no lock.
type registry map[string]Declaration

// The two lists are separate because some released codes, such as "isolated", are in both.
var ofReplicas, ofClusters = registry{}, registry{}

// Declare declares a problem that replicas report. It panics if the code is already declared.
func Declare(code string, severities Severities, title, meaning string, traits ...Trait) Code {
	d := Declaration{Code: code, Severities: severities, Title: title, Meaning: meaning}
	for _, trait := range traits {
		d.traits |= trait
	}
	return ofReplicas.add(d)
}

// DeclareForCluster is like [Declare] for a problem that the command line finds in a Kubernetes cluster.
func DeclareForCluster(code string, severities Severities, title, meaning string) Code {
	return ofClusters.add(Declaration{Code: code, Severities: severities, Title: title, Meaning: meaning})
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

// Has reports whether a code that a replica has reported was declared with a trait.
func Has(code string, trait Trait) bool { return ofReplicas[code].traits&trait != 0 }
