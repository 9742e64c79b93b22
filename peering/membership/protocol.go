package membership

import (
	"errors"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// ErrOldReplicas is the error of [Members.RequireProtocol].
var ErrOldReplicas = errors.New("not every replica supports this kind of object")

// RequireProtocol returns an error unless every replica of every region supports a Raft protocol.
// Call it before writing an object whose kind has a protocol, but not before deleting one. Clients
// move between replicas, so a route or an access rule that one of them ignores would come and go.
func (m *Members) RequireProtocol(protocol int) error {
	const most = 10
	if behind := m.Behind(protocol); len(behind) > 0 {
		return fmt.Errorf("%w, which requires protocol %d; upgrade %s first", ErrOldReplicas, protocol, brief.List(behind, most))
	}
	return nil
}

// MayUse reports whether the local region, which has a protocol in force, may begin to use another one by itself.
func (m *Members) MayUse(protocol, inForce int) bool {
	isOld := func(r catalog.Replica) bool { return r.MaxProtocol < protocol }
	own := m.Of(m.Self.Region)
	return inForce >= protocol || len(own) > 0 && !slices.ContainsFunc(own, isOld) && len(m.Behind(protocol)) == 0
}

// Behind returns the replicas that do not support a Raft protocol, as REGION/NAME. It also names
// each region whose replicas are not known yet, because they may run any release.
func (m *Members) Behind(protocol int) (behind []string) {
	if protocol == 0 {
		return nil
	}
	for _, region := range m.Regions() {
		known := region == m.Self.Region // whose state machine checks its own replicas
		for _, r := range m.Of(region) {
			known = known || r.MaxProtocol > 0 // zero if only its address is known
			if r.MaxProtocol > 0 && r.MaxProtocol < protocol {
				behind = append(behind, region+"/"+r.Name)
			}
		}
		if !known {
			behind = append(behind, "region "+region+" (its replicas have not reported their release yet)")
		}
	}
	slices.Sort(behind)
	return slices.Compact(behind)
}
