package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// gateSteps names the steps that must pass on the commit of a release. They prove correctness and compatibility where CI cannot,
// first for linking, lookup and failover. A step belongs here only if all of them still fit into gateLimit.
const gateSteps = `full-packages properties predictions properties-new-seed emergencies
	agents identities machines servers global-failover packages
	clusters-federation clusters-plain-client clusters-losses clusters-replacement clusters-adoption clusters-oldest
	kube-oldest kube-packages lab-schedule lab-rotation lab-upgrades lab-rollouts lab-regions lab`

// gateLimit is how long the gate may take on two cores, without compilation.
const gateLimit = 2 * time.Hour

// ofTheGate returns the steps with these names, in their own order.
func ofTheGate(steps []step, gate []string) []step {
	return slices.DeleteFunc(slices.Clone(steps), func(s step) bool { return !slices.Contains(gate, s.name) })
}

// gateCommit returns the commit that the gate is about to test.
func (c check) gateCommit() (string, error) {
	commit, err := c.commit()
	if err == nil && strings.HasSuffix(commit, dirty) {
		err = fmt.Errorf("the gate counts only on a commit, and the checkout has changes; commit them (%s)", commit)
	}
	return commit, err
}

// passedOn reports whether the step's last attempt has passed on a commit.
func (r result) passedOn(commit string) bool { return r.outcome == passed && r.commit == commit }

// gateVerdict returns an error unless every step has passed on the commit.
func (r record) gateVerdict(steps []step, commit string, out io.Writer) error {
	if took := r.totalDuration(steps); took > gateLimit {
		fmt.Fprintf(out, "warning: the gate should take at most %s; unless compilation took the rest, move a step out of it\n", gateLimit)
	}
	var missing []string
	for _, s := range steps {
		if !r.of(s.name).passedOn(commit) {
			missing = append(missing, s.name)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("the gate has not passed, because these steps have not passed on commit %s: %s", commit, strings.Join(missing, ", "))
	}
	fmt.Fprintf(out, "the gate has passed on commit %s\n", commit)
	return nil
}
