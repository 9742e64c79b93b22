package source

import (
	"context"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
)

// Source reports the services that one cluster exports.
type Source interface {
	// Run calls out with an Update at the start and after every change, from one goroutine. It
	// returns nil when ctx is canceled, and an error only if it can never deliver an Update.
	// Temporary failures are reported in Update.Err. out should return quickly; changes are
	// coalesced while it runs.
	Run(ctx context.Context, out func(Update)) error
}

// Update is the complete desired state of one cluster from one source. If Err is set, it only
// reports that the state cannot be read.
type Update struct {
	// Sets are all endpoint sets of the source, ordered by service, with Source and Cluster set.
	// CreatedAt may be zero; see [Diff]. The sets must not be modified afterwards. A source should
	// reuse the pointer of an unchanged set, which saves the comparison.
	Sets []*catalog.EndpointSet
	// Prefixes are the networks whose DNS clients belong to this cluster.
	Prefixes []catalog.ClientPrefix
	// Unplaced is true if the client networks cannot be read. Prefixes is then ignored, and the
	// published networks stay. Sets still applies.
	Unplaced bool
	// Unlisted explains to an operator why the source cannot list all of its services. Sets then
	// has the known ones, and other published services stay.
	Unlisted string
	// Unfinished is true if Sets and Prefixes may be incomplete, as while a file is being written.
	// Additions and changes apply. Removals wait for an Update that is not unfinished; see
	// [Outlast].
	Unfinished bool
	// NoServices explains to an operator why a readable source has no list of services. Sets is then
	// nil, and the published services stay. Prefixes still applies.
	NoServices string
	// Err explains to an operator why the source cannot be read. Sets and Prefixes are then nil,
	// and the published state stays.
	Err error
	// StaleSince is when Err, NoServices or Unlisted was first set. It is zero if none of them is.
	StaleSince time.Time
}

// SaysServices reports whether Sets is valid.
func (u *Update) SaysServices() bool { return u.Err == nil && u.NoServices == "" }

// Find returns where the set of a service is, or would be, among sets that are
// ordered by service, and whether it is there.
func Find(sets []*catalog.EndpointSet, name catalog.ServiceName) (int, bool) {
	return slices.BinarySearchFunc(sets, name, func(s *catalog.EndpointSet, name catalog.ServiceName) int { return s.Service.Compare(name) })
}
