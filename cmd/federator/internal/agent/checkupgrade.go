package agent

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pages"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
)

var codeUpgradeStep = problem.Upgrade.Declare("upgrade-step", problem.Error|problem.Info, "Upgrade needs a step first",
	problem.See("../install/upgrade.md"))

// checkUpgrade asks replicas of the previous release what must change before this one replaces them.
func (a *app) checkUpgrade(cmd *cobra.Command) (*pb.CheckResponse, error) {
	all := &pb.CheckResponse{Checked: []string{string(problem.Upgrade)}}
	if len(a.Connection.Contexts) == 0 {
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
	all.Problems = append(all.Problems, upgradeStep(feature.Info, result, "this command does not see scripts, configuration files and bootstraps",
		"read \"Upgrade from "+raftprotocol.OldestPeerRelease+"\" in CHANGELOG.md"))
	return all, nil
}

func (a *app) upgradeStepsOfCluster(ctx context.Context, name string) ([]*pb.Problem, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	cluster, err := kubecontext.Open(&a.Connection, name)
	if err != nil {
		return nil, err
	}
	agent, err := cluster.Agent(ctx)
	if err != nil {
		return nil, err
	}
	defer agent.Close()
	return upgradeSteps(ctx, pb.NewOperatorClient(agent))
}

// upgradeSteps returns the steps that one replica knows of.
func upgradeSteps(ctx context.Context, agent pb.OperatorClient) ([]*pb.Problem, error) {
	var members []*pb.Member
	err := pages.Each(ctx, &pb.MembersRequest{Page: &pb.Page{}}, agent.Members, func(page *pb.MembersResponse, _ bool) error {
		members = append(members, page.GetMembers()...)
		return nil
	})
	return findUpgradeSteps(members), err
}

// findUpgradeSteps returns a step for each replica that this release would refuse.
func findUpgradeSteps(members []*pb.Member) (steps []*pb.Problem) {
	for _, m := range members {
		replica := m.GetReplica()
		subject := "replica " + replica.GetRegion() + "/" + replica.GetName()
		if err := raftprotocol.CheckPeer("it", int(replica.GetMaxProtocol())); err != nil {
			steps = append(steps, upgradeStep(feature.Error, subject, err.Error(), "upgrade it and start it, or remove it if it is permanently lost"))
		}
	}
	return steps
}

func upgradeStep(severity, subject, found, action string) *pb.Problem {
	return feature.Problem{Severity: severity, Code: codeUpgradeStep, Subject: subject, Found: found, Action: action}.Proto()
}
