package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pages"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/keptname"
)

var codeUpgradeStep = problem.DeclareForCluster("upgrade-step", problem.Error|problem.Info, "Upgrade needs a step",
	"`check --upgrade` has found something to do before [an upgrade](../install/upgrade.md).")

// upgradeCheck is the name of the check that --upgrade runs.
const upgradeCheck = "steps before an upgrade"

// checkUpgrade asks replicas of the previous release what must change before this one replaces them.
func (a *app) checkUpgrade(cmd *cobra.Command) (*pb.CheckResponse, error) {
	all := &pb.CheckResponse{Checked: []string{upgradeCheck}}
	unexamined := "scripts, configuration files, other regions' Envoys, and the age of some bootstraps"
	if len(a.Connection.Contexts) == 0 {
		unexamined = "Kubernetes clusters without --context, " + unexamined
		err := a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) (err error) {
			all.Problems, err = upgradeSteps(ctx, agent)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	for _, name := range a.Connection.Contexts {
		steps, err := a.upgradeStepsOfCluster(cmd.Context(), name)
		if err != nil {
			return nil, fmt.Errorf("context %s: %w", name, a.Connection.Explain(err))
		}
		for _, p := range steps {
			AddContext(cmd.Root(), name, a.Connection.Namespace, p)
		}
		all.Problems = append(all.Problems, steps...)
	}
	sortProblems(all)
	result := "more may have to change"
	if isClean(all) {
		result = "nothing was found that must change"
	}
	all.Problems = append(all.Problems, upgradeStep(feature.Info, result, "this command does not see "+unexamined,
		"read \"Upgrade from "+raftprotocol.OldestPeerRelease+"\" in CHANGELOG.md, and run this command in each region"))
	return all, nil
}

func (a *app) upgradeStepsOfCluster(ctx context.Context, name string) (steps []*pb.Problem, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	cluster, err := kubecontext.Open(&a.Connection, name)
	if err != nil {
		return nil, err
	}
	if err := keptname.CheckUpgrade(ctx, cluster.Core); errors.Is(err, keptname.ErrBorrowsPods) {
		steps = append(steps, upgradeStep(feature.Error, "Services", err.Error(), "change these Services, also in Git"))
	} else if err != nil {
		return nil, err
	}
	agent, err := cluster.Agent(ctx)
	if err != nil {
		return nil, err
	}
	defer agent.Close()
	ofReplicas, err := upgradeSteps(ctx, pb.NewOperatorClient(agent))
	return append(steps, ofReplicas...), err
}

// upgradeSteps returns the steps that one replica knows of.
func upgradeSteps(ctx context.Context, agent pb.OperatorClient) ([]*pb.Problem, error) {
	var members []*pb.Member
	err := pages.Each(ctx, &pb.MembersRequest{Page: &pb.Page{}}, agent.Members, func(page *pb.MembersResponse, _ bool) error {
		members = append(members, page.GetMembers()...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	status, err := agent.Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return nil, err
	}
	checked, err := agent.Check(ctx, &pb.CheckRequest{})
	if err != nil {
		return nil, err
	}
	return findUpgradeSteps(members, status.GetRegions(), checked.GetProblems()), nil
}

// findUpgradeSteps reads the steps from a replica's members, regions and problems.
func findUpgradeSteps(members []*pb.Member, regions []*pb.RegionStatus, problems []*pb.Problem) (steps []*pb.Problem) {
	for _, m := range members {
		replica := m.GetReplica()
		subject := "replica " + replica.GetRegion() + "/" + replica.GetName()
		if err := raftprotocol.CheckPeer("it", int(replica.GetMaxProtocol())); err != nil {
			steps = append(steps, upgradeStep(feature.Error, subject, err.Error(), "upgrade it and start it, or remove it if it is permanently lost"))
		}
	}
	for _, p := range problems {
		switch p.GetCode() {
		case "old-bootstrap": // only replicas of 0.7.0 report this
			steps = append(steps, upgradeStep(feature.Error, p.GetSubject(), "a bootstrap that this release refuses: "+p.GetFound(),
				"replace it while the replicas run "+raftprotocol.OldestPeerRelease+": restart its pod or its meshed program, or print it again and restart Envoy"))
		case "bootstrap-refused", "replica-unchecked": // the second means that a replica's Envoys were not examined
			steps = append(steps, upgradeStep(feature.Error, p.GetSubject(), p.GetFound(), p.GetAction()))
		}
	}
	isOld := func(m *pb.Member) bool { return m.GetReplica().GetMaxProtocol() <= raftprotocol.OldestPeer }
	for _, r := range regions {
		if r.GetRemoved() && slices.ContainsFunc(members, isOld) {
			steps = append(steps, upgradeStep(feature.Info, "region "+r.GetName(),
				"it was removed; if that was within the last 60 days, the upgrade replaces the root",
				"if a program reads bundle.pem only at its start, first run federator ca pause"))
		}
	}
	return steps
}

func upgradeStep(severity, subject, found, action string) *pb.Problem {
	return feature.Problem{Severity: severity, Code: codeUpgradeStep, Subject: subject, Found: found, Action: action}.Proto(upgradeCheck)
}
