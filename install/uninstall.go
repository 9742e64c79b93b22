package install

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

var codeLinked = problem.Installation.Declare("linked", problem.Error, "Cluster is still linked")

// Uninstall deletes federator from a cluster that is not linked to any other region. For a
// linked cluster, use [Unlink], which removes its region from the federation first.
type Uninstall struct {
	Cluster *laptop.Cluster
	// Force allows uninstalling when no replica answers, so that links cannot be ruled out,
	// or when the namespace exists without the StatefulSet.
	Force bool
	// Within is the time limit of Run. 0 means 10 minutes.
	Within   time.Duration
	Progress func(string)
}

// Plan returns the problems that prevent uninstalling, and the steps that Run would take. It changes nothing.
func (u *Uninstall) Plan(ctx context.Context) (problems []*pb.Problem, steps []string, err error) {
	facts := Look(ctx, u.Cluster, ToUninstall)
	// Borrow the query of Unlink to find replicas of this region in other clusters. Here the cluster asks its own replicas.
	state := &unlinkState{region: facts.Region, from: &facts, cluster: &facts}
	if err := (&Unlink{From: u.Cluster}).queryRegion(ctx, state); err != nil {
		return nil, nil, err
	}
	problems = u.blockers(&facts, state.replicasElsewhere)
	if facts.Unreachable != "" {
		return problems, nil, nil
	}
	if facts.Installed && facts.Replicas > 0 {
		steps = append(steps, "stop the pods of federator in "+facts.Context)
	}
	for _, resource := range installedObjects(ctx, u.Cluster, &facts) {
		steps = append(steps, "delete "+resource)
	}
	if loss := facts.lostCA(); loss != "" {
		steps = append(steps, loss)
	}
	return problems, steps, nil
}

// lostCA returns the step of the plan that warns of deleting the CA keys, or "" if the cluster has none.
func (f *Facts) lostCA() string {
	const consequence = "no certificate can be issued or renewed afterwards, unless you restore a backup"
	switch {
	case f.Agent != nil: // a replica responds
		return "permanently delete the CA of " + f.trustDomain() + ", of which this is the last cluster; " + consequence
	case f.HasNamespace && !f.Ending && f.Ran: // no replica responds, but one may have run here and left keys on its disk
		return "permanently delete the CA keys on those disks; if this is the federation's last cluster, " + consequence
	}
	return ""
}

// blockers returns the reasons not to uninstall. outside names the region's replicas that run in other clusters.
func (u *Uninstall) blockers(f *Facts, outside []string) []*pb.Problem {
	const expected = "a cluster that is not linked to others"
	out := &problemList{subject: "context " + f.Context}
	f.examineBasics(out)
	var linked []string
	for _, r := range f.Agent.GetRegions() {
		if !r.GetOwn() && !r.GetRemoved() {
			linked = append(linked, r.GetName())
		}
	}
	neverJoined := f.Waits && !f.Ran // the first pod waits for a token, and no replica has ever run here
	switch {
	case f.Elsewhere != "": // federator is installed in another namespace
		f.noteOtherNamespace(out)
	case f.helm:
		out.add(f.at().ExamineUninstall())
	case f.hasNamespaceWithoutInstallation() && !u.Force:
		out.noteForeignNamespace(f)
	case len(linked) > 0:
		out.note(severe, codeLinked, expected, "its federation also has the regions "+brief.List(linked, installed.MaxNamed),
			"pass --from with the context of a cluster that stays; one of the same region removes only this cluster; "+
				"to remove the whole region, the authority region must first give up its role with federator ca handover NEW-REGION, or be uninstalled last")
	case len(outside) > 0:
		out.note(severe, codeOthers, expected, "its region also has the replicas "+brief.List(outside, installed.MaxNamed),
			"pass --from with another cluster of the region; or remove its replicas on machines first, with federator leave NAME")
	case f.Installed && f.Agent == nil && !neverJoined && !u.Force:
		out.note(severe, codeLinked, expected, strings.TrimSuffix("no replica answers, so it may be linked: "+f.NoAnswer, ": "),
			"pass --from with the context of a cluster that stays, or --force if there is none")
	}
	f.warnOfDependents(out)
	return out.problems
}

// Run stops the replicas and deletes federator with its disks. The CustomResourceDefinitions stay.
// Call it only if Plan found no severe problem. It is safe to repeat.
func (u *Uninstall) Run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(u.Within, 10*time.Minute))
	defer cancel()
	unlink := &Unlink{Cluster: u.Cluster, Uninstall: true, Progress: u.Progress} // only its steps that stop and delete are used
	return poll(ctx, func(ctx context.Context) (string, error) {
		switch f := Again(ctx, u.Cluster); { // reads the cluster's current state
		case f.Unreachable != "":
			return "the API server of " + f.Context + ": " + f.Unreachable, nil
		case f.Ending:
			return "namespace " + f.Namespace + " to be deleted", nil
		case f.Installed && f.Replicas > 0:
			return pollAgain, unlink.do(ctx, unlinkStop, nil)
		case len(f.Pods) > 0: // a running replica would create the imports again
			return "the pods of federator to stop", nil
		case len(installedObjects(ctx, u.Cluster, &f)) > 0:
			return pollAgain, unlink.uninstall(ctx)
		}
		return "", nil
	}, u.Progress)
}

func (f *Facts) hasNamespaceWithoutInstallation() bool {
	return f.HasNamespace && !f.Ending && !f.Installed // Ending means that the namespace is being deleted
}

func (l *problemList) noteForeignNamespace(f *Facts) {
	l.note(severe, codeNotInstalled, "StatefulSet federator in namespace "+f.Namespace, "none, so the namespace may belong to another application",
		"check --federator-namespace, or pass --force to delete the namespace anyway")
}
