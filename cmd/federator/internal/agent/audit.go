package agent

import (
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) auditCmd() *cobra.Command {
	request := pb.ListAuditRequest{Page: &pb.Page{}}
	var since time.Duration
	cmd := cli.List(a.App, "audit", "Show the audit log", cobra.NoArgs, pb.OperatorClient.ListAudit,
		func([]string) *pb.ListAuditRequest {
			if since > 0 {
				request.Since = timestamppb.New(time.Now().Add(-since))
			}
			return &request
		},
		func(p *output.Printer, r *pb.ListAuditResponse) {
			p.Heading("TIME", "ACTOR", "FROM", "REPLICA", "ACTION", "SUBJECT", "DETAIL")
			for _, e := range r.GetEntries() {
				p.Row(output.Time(e.GetTime()), e.GetActor(), e.GetOrigin(), e.GetReplica(), e.GetAction(), e.GetSubject(), e.GetDetail())
			}
		})
	cmd.Flags().DurationVar(&since, "since", 0, "show only entries newer than this, for example 24h")
	usage.Within(cmd, "since", &since, 0, 0) // not negative, and no upper limit
	cmd.Flags().Uint32Var(&request.Limit, "limit", 100, "maximum number of entries, newest first (up to 10000)")
	cmd.Flags().StringVar(&request.Actor, "actor", "", "show only changes by this SPIFFE ID or uid")
	cmd.Flags().BoolVar(&request.Tainted, "tainted", false, "show only changes made with a tainted credential, and the revocations of such credentials")
	return cmd
}
