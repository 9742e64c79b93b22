package replica

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

var emergencySeeds = flag.Uint64("seeds", 0, "how many seeds TestEmergencies, TestRestores or TestVerdicts plays, from FEDERATOR_SEED on")

// rareState is a state that a large batch of seeds must reach, or its invariants would hold for want of a chance to fail.
type rareState string

const (
	tookOver           rareState = "a region took over"
	handedOver         rareState = "a handover began"
	regionDeleted      rareState = "a region was deleted"
	regionJoined       rareState = "a region joined"
	clusterLost        rareState = "a cluster was lost"
	zoneLost           rareState = "a zone of a large cluster was lost"
	gridHidden         rareState = "only clients reached a large cluster"
	clusterDeleted     rareState = "a cluster was deleted"
	revivedAfterRewind rareState = "a region went back to data with a deleted object"
	writeLost          rareState = "a write was lost and reported"
	drillRan           rareState = "a drill ran"
	progressRequired   rareState = "a write was required during a fault"
	answersRequired    rareState = "live answers were required during a fault"
	machineRegistered  rareState = "a machine registered"
	leaseHeld          rareState = "a machine was served without a connection"
	rolloutFinished    rareState = "a rollout finished"
	rolloutAborted     rareState = "a rollout was aborted"
	abortOverruled     rareState = "a rollout finished without a region that had aborted it"
	regionEvacuated    rareState = "an evacuation moved traffic"
	failbackHeld       rareState = "a failback was held"
	capacityExceeded   rareState = "a capacity moved traffic"
	takeoverPrescribed rareState = "check prescribed a takeover"
	deletionPrescribed rareState = "check prescribed the deletion of a region"
	recoveryPrescribed rareState = "check prescribed the recovery of a region"
	leavePrescribed    rareState = "check prescribed the removal of a replica"
	errorFollowed      rareState = "an error prescribed another region or flag"
)

func rareStates() []rareState {
	return []rareState{
		tookOver, handedOver, regionDeleted, regionJoined, clusterLost, clusterDeleted, revivedAfterRewind, writeLost, drillRan,
		progressRequired, answersRequired, machineRegistered, leaseHeld, rolloutFinished, rolloutAborted, abortOverruled, regionEvacuated,
		failbackHeld, capacityExceeded, zoneLost, gridHidden, takeoverPrescribed, deletionPrescribed, recoveryPrescribed, leavePrescribed,
		errorFollowed,
	}
}

func (f *simFederation) reach(s rareState) { f.reached.Store(s, true) }

func (f *simFederation) reachIf(s rareState, err error) {
	if err == nil {
		f.reach(s)
	}
}

// TestEmergencies applies random faults and operator commands to a simulated federation. Once the faults have ended, all replicas
// must agree, and no acknowledged command may be lost without a report; see siminvariants_test.go. Where something is
// permanently lost, the commands that check and errors prescribe must lead there; see simadvice_test.go.
//
// A seed fixes the faults and commands, but not the replicas' own random timers, so a failure may need a few runs to recur.
// "make replay" fixes those too. No seed runs in CI, because any of them may meet a rare fault by chance.
//
//	FEDERATOR_SUITES=full FEDERATOR_SEED=17 go test ./replica -run TestEmergencies -seeds 1 -count 5
//
// Every fourth seed instead takes backups, changes the keys, the members or the authority region, and then destroys replicas or a
// region, or restores an old backup. In all seeds, a simulated operator runs the commands that check and errors print: ca
// takeover, region delete, region recover, leave, and rotations with --without.
//
// No replica may ever return to older health, run two drills, withdraw a running machine of its region, or accept a deleted
// object again unless its own disk went back. Five seconds into a fault, each must answer with live endpoints, and each quorum
// must accept a write. A minute after a prescribed command, check must no longer give that advice. A batch of 200 seeds must
// reach each rare state, such as a reported lost write.
//
// A wrong clock affects TLS, certificates, heartbeats, the times of Raft commands and the ends of objects. Only in a replay does
// it also shift time.Now in the replica's goroutines and timers.
func TestEmergencies(t *testing.T) {
	suite.Full.Require(t)
	count := cmp.Or(*emergencySeeds, 200)
	firstSeed := must.Get(strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64))
	played, reached := 0, map[rareState]int{}
	for seed := firstSeed; seed < firstSeed+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			plan := drawPlan(seed)
			var federation *simFederation
			defer func() {
				if t.Failed() {
					t.Logf("to shrink it: -run TestEmergencyPlan -shrink -plan '%s'", must.Get(json.Marshal(plan)))
				}
			}()
			simulateClusters(t, plan.Regions, func(f *simFederation) {
				federation = f
				f.play(plan.Steps)
			})
			played++
			for s := range federation.reached.Range {
				reached[s.(rareState)]++
			}
		})
	}
	for _, s := range rareStates() {
		t.Logf("%4d of %d seeds: %s", reached[s], played, s)
		if reached[s] == 0 && played >= 200 {
			t.Errorf("no seed has reached the state %q", s)
		}
	}
}
