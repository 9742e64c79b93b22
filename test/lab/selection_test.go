//go:build e2e

package lab_test

import (
	"slices"
	"testing"

	"github.com/federator/federator/test/lab"
	"github.com/federator/federator/test/support/suite"
)

// sample are the scenarios that run without FULL=1: those that have found a bug in federator, and the most common fault of each
// other kind. The release check plays all.
var sample = []string{
	"20 % loss",
	"one way", // found a region that kept its traffic while it could not answer
	"leader killed",
	"replicas of a region lost", // found probes whose timeout ignored the distance
	"drill that meets a failure",
	"full disk", // found a follower that never caught up
	"region restored from backup",
}

// selected returns the scenarios that this run plays, in their order.
func selected(scenarios []lab.Scenario) []lab.Scenario {
	if suite.Full.Selected() {
		return scenarios
	}
	return slices.DeleteFunc(scenarios, func(s lab.Scenario) bool { return !slices.Contains(sample, s.Name) })
}

func TestTheScenariosOfCIExist(t *testing.T) {
	all := slices.Concat(lab.WideScenarios(), lab.DeepScenarios())
	for _, name := range sample {
		if !slices.ContainsFunc(all, func(s lab.Scenario) bool { return s.Name == name }) {
			t.Errorf("there is no scenario %q", name)
		}
	}
}
