package agent

import (
	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) membersCmd() *cobra.Command {
	var region string
	cmd := cli.List(a.App, "members", "List the replicas", cobra.NoArgs, pb.OperatorClient.Members,
		func([]string) *pb.MembersRequest { return &pb.MembersRequest{Region: region, Page: &pb.Page{}} },
		func(p *output.Printer, r *pb.MembersResponse) {
			p.Heading("REGION", "NAME", "CLUSTER", "ZONE", "ROLE", "STATE", "RTT", "PEER", "GOSSIP", "DNS", "VERSION")
			for _, m := range r.GetMembers() {
				replica := m.GetReplica()
				name := replica.GetName()
				if m.GetSelf() {
					name += " *"
				}
				p.Row(replica.GetRegion(), name, replica.GetCluster(), replica.GetZone(), m.GetRole(), m.GetState(), output.Rounded(m.GetRtt()),
					replica.GetPeerAddress(), replica.GetGossipAddress(), replica.GetDnsAddress(), replica.GetBuild())
			}
		})
	cmd.Flags().StringVar(&region, "region", "", "show only this region")
	return cmd
}
