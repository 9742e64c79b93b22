package lab

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/fleet"
)

// procedures are what an operator does during the faults of the soak, one in each round. The operator repeats a command that fails.
var procedures = []Scenario{
	{Name: "a region is restored from a backup", Do: onSpare(restored)},
	{Name: "regions write the same objects", Do: onSpare(conflictingWrites)},
	{Name: "another region takes over, and the gossip key is rotated", Do: takeOver},
	{Name: "a region is removed, and joins again", Do: onSpare(removed)},
	{Name: "a region loses its quorum, and is recovered", Do: onSpare(recovered)},
	{Name: "a replica is revoked", Do: onSpare(revokeReplica)},
}

// conflictingWrites starts and stops an evacuation of the spare region from all other regions.
func conflictingWrites(s *Stage) {
	s.spares(1)
	for range 10 {
		s.each([]*replica{pick(s, s.Live("")), pick(s, s.Live(""))}, func(i int, r *replica) error {
			r.CLI("evacuate", s.opt.Spare, []string{"--for=20s", "--stop"}[i]) // either may be refused, or lose
			return nil
		})
		s.For(shortest)
	}
}

// takeOver moves the authority without the consent of the authority region, which a fault may be cutting off.
func takeOver(s *Stage) {
	var former string
	s.Until(patience, "all replicas to agree on the authority region", func() (err error) {
		former, err = s.agreedAuthority()
		return err
	})
	successor := pick(s, s.Others(former))
	s.expectOldRootToStay()
	s.done("the takeover by "+successor, func() fleet.Result {
		result := pick(s, s.Live(successor)).CLI("ca", "takeover", "--force", "--yes", "--key-file", filepath.Join(s.Dir, "recovery.key"))
		if strings.Contains(result.Err, "is the authority region already") { // the answer to an earlier attempt was lost
			return fleet.Result{}
		}
		return result
	})
	s.done("the rotation of the gossip key", func() fleet.Result { return pick(s, s.Live(successor)).CLI("keyring", "rotate") })
	s.Until(2*patience, "all replicas to follow "+successor, func() error {
		authority, err := s.agreedAuthority()
		if err == nil && authority != successor {
			err = fmt.Errorf("the authority region is %s", authority)
		}
		return err
	})
}

// expectOldRootToStay accepts that a replaced root stays until the checkers' operator certificates have expired.
func (s *Stage) expectOldRootToStay() {
	for _, region := range append(s.Regions(), s.opt.Spare) {
		s.Problems.Expect("rotation-waits", "region "+region)
	}
}

// agreedAuthority returns the authority region, if all replicas name the same one.
func (s *Stage) agreedAuthority() (string, error) {
	var named []string
	for _, r := range s.Live("") {
		st, err := status(r)
		if err != nil {
			return "", err
		}
		if i := slices.IndexFunc(st.GetRegions(), (*pb.RegionStatus).GetAuthority); i >= 0 {
			named = append(named, st.GetRegions()[i].GetName())
		}
	}
	if len(named) < len(s.Live("")) || len(slices.Compact(slices.Clone(named))) != 1 {
		return "", fmt.Errorf("the replicas name the authority regions %v", named)
	}
	return named[0], nil
}

// revokeReplica removes a voter of the spare region as compromised, which also replaces that region's CA, the root and the gossip key.
func revokeReplica(s *Stage) {
	survivor := s.spares(1)[0]
	stolen := s.guests(survivor, s.anew("guest"))[0]
	s.Until(patience, "three voters", func() error { return threeVote(survivor) })
	s.expectOldRootToStay()
	s.acked.ExpectTaint()
	s.gone(survivor, []string{"leave", stolen.Name, "--compromised", "--yes"})
	s.Until(patience, "the region to do without "+stolen.Name, func() error { return votes(survivor, stolen.Name, false) })
	stolen.Kill()
}
