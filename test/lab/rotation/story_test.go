//go:build e2e

package rotation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/internal/network"
	"github.com/federator/federator/test/lab/mutant"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/parallel"
)

const (
	root = "../../.."
	// life is that of the workloads' certificates. The root waits for it twice.
	life     = 40 * time.Second
	patience = 3 * time.Minute
)

func TestMain(m *testing.M) {
	parallel.Limit(4)
	m.Run()
}

// story is three regions, of which west has three replicas and is the authority.
type story struct {
	*fleet.Fleet
	*prober
	net       *network.Network
	workloads *workloads
	replicas  *replicas
	canaries  *canaries
}

func newStory(t *testing.T, build func(dir string) (string, error)) *story {
	s := &story{net: network.Need(t, 1, "west", "east", "south"), prober: &prober{}}
	binary, err := build(t.TempDir())
	must.OK(t, err)
	s.Fleet = fleet.New(t, binary)
	s.Machines = func(region, name string) (fleet.Machine, error) { return s.net.Host(region, name) }
	s.Config = s.Write("agent.yaml", "{log: {level: debug}, raft: {snapshotThreshold: 32}}")
	s.Grow(1, s.net.Regions()...)
	for _, name := range []string{"west-1", "west-2"} {
		s.Join(s.Replicas("west")[0], "west", name)
	}
	s.Voters("west")
	s.ca("set", "--workload", life.String(), "--yes")
	for _, r := range s.Replicas("") {
		must.OK(t, s.says(r, "workload "+life.String(), "ca", "status"))
	}
	s.workloads, s.replicas, s.canaries = newWorkloads(s), newReplicas(s), &canaries{story: s, keys: map[string][]byte{}, read: map[string]bool{}}
	s.prober.start(t, s.workloads.probe, s.replicas.probe, s.canaries.collect)
	return s
}

func (s *story) host(r *fleet.Replica) *network.Host {
	h, _ := s.net.Host(r.Region, r.Name) // it runs there
	return h
}

func (s *story) ca(args ...string) {
	s.Helper()
	_ = s.says(s.Replicas("west")[0], "", append([]string{"ca"}, args...)...) // the next wait tells of the prober
}

// until waits for a condition, and gives up with the prober's first failure.
func (s *story) until(what string, try func() error) error {
	s.Helper()
	s.Until(patience, what, func() error {
		if s.failure() != nil {
			return nil
		}
		return try()
	})
	return s.failure()
}

func (s *story) says(r *fleet.Replica, words string, args ...string) error {
	s.Helper()
	const foundProblems = 3
	return s.until(fmt.Sprintf("%v to say %q", args, words), func() error {
		if said := r.CLI(args...); said.Code != 0 && said.Code != foundProblems || !regexp.MustCompile(words).MatchString(said.Out) {
			return errors.New(said.Out + said.Err)
		}
		return nil
	})
}

// phases waits until the keys of the root, or of a region's CA, are in these.
func (s *story) phases(region string, want string) error {
	s.Helper()
	return s.until(fmt.Sprintf("the phases %v of %q", want, region), func() error {
		return s.Replicas("west")[0].Call(func(ctx context.Context, agent pb.OperatorClient) error {
			status, err := agent.CAStatus(ctx, &pb.CAStatusRequest{})
			var found []string
			for _, k := range status.GetKeys() {
				if k.GetOf() == region && k.GetLevel() != "spare" && k.GetLevel() != "jwt" {
					found = append(found, k.GetPhase())
				}
			}
			if strings.Join(found, " ") != want || want == "active" && len(status.GetProgress().GetWaits()) > 0 {
				return fmt.Errorf("found %v, waiting for %v; %v", found, status.GetProgress().GetWaits(), err)
			}
			return nil
		})
	})
}

// probed waits until every pair was probed as it is now.
func (s *story) probed() error {
	s.Helper()
	after := s.rounds.Load() + 2
	return s.until("two rounds of the prober", func() error {
		if s.rounds.Load() < after {
			return errors.New("fewer")
		}
		return nil
	})
}

// play returns the prober's first failure.
func (s *story) play() error {
	for _, act := range []func() error{s.probed, s.publishRoot, s.loseLeader, s.activateRoot, s.rotateRegions, s.restartAll, s.finish} {
		if err := act(); err != nil {
			return err
		}
	}
	return nil
}

func (s *story) publishRoot() error {
	s.ca("pause")
	s.ca("rotate", "root", "--yes")
	s.ca("rotate", "leaf", "--region", "east", "--yes")
	return s.phases("", "active published")
}

func (s *story) loseLeader() error {
	leader := s.Voters("west")
	defer s.replicas.without(leader)()
	leader.Kill()
	s.canaries.overhear(leader)
	leader.Start()
	leader.Ready()
	return s.failure()
}

// activateRoot cuts south off between its last acknowledgement and the step, so that its replica
// keeps the old root. If the acknowledgement has lapsed by then, it tries again.
func (s *story) activateRoot() error {
	west := s.Replicas("west")[0]
	for s.says(west, `waiting for:\n  root: rotations are paused\n$`, "ca", "status") == nil {
		must.OK(s, s.net.Isolate("south"))
		s.ca("resume")
		if s.says(west, `root: region south has not|waiting for: nobody|\nroot +\w+ +old`, "ca", "status") != nil || !strings.Contains(west.CLI("ca", "status").Out, "published") {
			break
		}
		s.ca("pause")
		must.OK(s, s.net.Heal())
	}
	return s.probed()
}

// rotateRegions waits for south to return, and does one after the other, so that old and new meet.
func (s *story) rotateRegions() error {
	s.ca("rotate", "intermediate", "--region", "east", "--yes")
	err := errors.Join(s.says(s.Replicas("east")[0], "CA of east: region south has not acknowledged", "check"), s.phases("east", "active published"))
	must.OK(s, s.net.Heal())
	err = cmp.Or(err, s.phases("east", "old active"), s.probed())
	s.ca("rotate", "intermediate", "--yes")
	return err
}

func (s *story) restartAll() error {
	defer s.replicas.without(s.Replicas("")...)()
	for _, do := range []func(*fleet.Replica){(*fleet.Replica).Kill, func(r *fleet.Replica) { r.Start() }, (*fleet.Replica).Ready} {
		for _, r := range s.Replicas("") {
			do(r)
		}
	}
	s.workloads.restartKeepers()
	return s.failure()
}

// finish goes on until the workloads have bundles without the old root.
func (s *story) finish() error {
	for _, of := range append(s.net.Regions(), "") {
		if err := s.phases(of, "active"); err != nil {
			return err
		}
	}
	return errors.Join(s.until("new bundles", s.workloads.dropped), s.probed())
}

// TestEveryKeyRotatesAndNoConnectionFails rotates every level of keys in three regions.
//
// Certificates last 40 s. Meanwhile a leader is killed, a region is cut off and everything restarts. grpc-go, Envoy, OpenSSL and
// the replicas open connections in all four pairings of old and new certificates.
func TestEveryKeyRotatesAndNoConnectionFails(t *testing.T) {
	t.Parallel()
	s := newStory(t, func(dir string) (string, error) { return fleet.Binary(root, dir) })
	west, operator := s.Replicas("west")[0], filepath.Join(s.Dir, "operator")
	must.OK(t, s.says(west, "", "operator", "create", "viewer", "--role", "viewer", "--ttl", "1m", "--out", operator))
	oldList, err := os.ReadFile(filepath.Join(operator, "trust-list.json"))
	must.OK(t, errors.Join(err, s.play()))
	s.stop()
	must.OK(t, s.failure())
	s.judge(t)
	s.canaries.search()

	// An operator's trust list from before all that leads to today's.
	must.OK(t, s.says(west, "", "operator", "create", "viewer", "--role", "viewer", "--out", operator+"2"))
	s.Write("operator2/trust-list.json", string(oldList))
	t.Log(west.Near("ca", "status", "--identity", operator+"2", "--address", west.Peer).OK(t).Out)
}

func TestMistakesInTheRotationFailTheStory(t *testing.T) {
	t.Parallel()
	for _, m := range []mutant.Mutant{mutant.DropsRootEarly(), mutant.ActivatesUnacknowledged(), mutant.BundlesOneRoot()} {
		t.Run(m.Name, func(t *testing.T) {
			t.Parallel()
			err := newStory(t, func(dir string) (string, error) { return mutant.Build(t.Context(), root, dir, m) }).play()
			if t.Logf("%.400v", err); !distrust.MatchString(fmt.Sprint(err)) {
				t.Errorf("expected a certificate to be refused, since %s", m.Why)
			}
		})
	}
}

var distrust = regexp.MustCompile("unknown authority|unable to get local issuer|trust list|trusted roots")
