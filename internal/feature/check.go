package feature

import (
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/pb"
)

// Snapshot is a feature's state at one moment. Its methods do no I/O and read no clock.
type Snapshot interface {
	Examine(*Facts) []Examination
}

// StatusWriter is a [Snapshot] that also has a part in "federator status".
type StatusWriter interface {
	WriteStatus(*Facts, *pb.StatusResponse)
}

// Facts are what the replica knew when the snapshots were taken. State that belongs to one feature is
// in that feature's [Snapshot].
type Facts struct {
	Now        time.Time
	Region     string // of this replica
	About      state.About
	HasLeader  bool
	Conditions *catalog.Conditions
	Services   []*catalog.Service
	XDSClients []*pb.XDSClient
}

// Examination is the result of looking for the problems of one topic.
type Examination struct {
	Name string
	Area Area
	// Skipped is true if there was nothing to look at. Without problems, check then does not list the name.
	Skipped  bool
	Problems []Problem
}

// Area places an examination in the list of what was checked. Within an area, features keep their order.
type Area int

// The areas.
const (
	Other    Area = iota // at the end
	Networks             // after the other regions
	Services             // after services and their health
	Changes              // after evacuations and drills
)

// The severities of problems, worst first.
const (
	Error   = "error"
	Warning = "warning"
	Info    = "info"
)

// MaxListed is how many names a problem lists.
const MaxListed = 5

// Problem is one finding of check; see [pb.Problem]. The severity, code and subject identify it across
// replicas. The action says what to do, with harmless causes before advice that loses data.
//
// Each code needs a row in the manual, and a case in the tests of package diagnose.
type Problem struct {
	Severity, Code, Subject string
	Expected, Found, Action string
	Since                   time.Time
	Affects                 Scope
}
