package gateway

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/acmepb"
)

func (a *app) acmeKeyCmd() *cobra.Command {
	cmd := usage.Parent("acme-key", "Manage the keys with which ACME clients publish challenges")
	create := a.keysCmd("create NAMESPACE/NAME", "Create a key, and print its secret once", createKey)
	create.Long = `Create a TSIG key with which cert-manager, certbot or lego can publish DNS-01 challenges for
the host names of a namespace's Gateways. Whoever has it can get certificates for these names.
It works only at the replicas of this region, on the port of publicDNS.updateListen.`
	create.Example = "  federator ingress acme-key create shop/certbot"
	cmd.AddCommand(create,
		a.keysCmd("list", "List the keys of this region, without their secrets", listKeys),
		a.keysCmd("delete NAMESPACE/NAME", "Delete a key of this cluster, and its challenges", deleteKey))
	return cmd
}

// keysFunc makes one call, and returns its answer and a function that prints it as text.
type keysFunc func(context.Context, acmepb.KeysClient, *acmepb.KeyRequest) (proto.Message, output.Show, error)

// keysCmd returns a subcommand of acme-key. It takes a key as its argument if use has a second word, NAMESPACE/NAME.
func (a *app) keysCmd(use, short string, call keysFunc) *cobra.Command {
	run := func(cmd *cobra.Command, args []string) error {
		request := &acmepb.KeyRequest{}
		if len(args) > 0 {
			request.Namespace, request.Name, _ = strings.Cut(args[0], "/")
			if request.Namespace == "" || request.Name == "" {
				return usage.Errorf("expected NAMESPACE/NAME, for example shop/certbot, found %.80q", args[0])
			}
		}
		return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
			answer, text, err := call(ctx, acmepb.NewKeysClient(conn), request)
			if err != nil {
				return err
			}
			return a.Print(answer, text)
		})
	}
	return &cobra.Command{Use: use, Short: short, Args: usage.Args(cobra.ExactArgs(strings.Count(use, " "))), RunE: run}
}

func createKey(ctx context.Context, keys acmepb.KeysClient, r *acmepb.KeyRequest) (proto.Message, output.Show, error) {
	key, err := keys.Create(ctx, r)
	return key, func(p *output.Printer) {
		p.Row("name", key.GetTsigName())
		p.Row("algorithm", "HMAC-SHA256")
		p.Row("secret", key.GetSecret())
	}, err
}

func listKeys(ctx context.Context, keys acmepb.KeysClient, _ *acmepb.KeyRequest) (proto.Message, output.Show, error) {
	list, err := keys.List(ctx, &acmepb.ListKeysRequest{})
	return list, func(p *output.Printer) {
		if len(list.GetKeys()) == 0 {
			p.Line("this region has no ACME keys")
			return
		}
		p.Heading("KEY", "CLUSTER", "TSIG NAME", "CREATED")
		for _, key := range list.GetKeys() {
			p.Row(key.GetNamespace()+"/"+key.GetName(), key.GetCluster(), key.GetTsigName(), key.GetCreated().AsTime().Format(time.RFC3339))
		}
	}, err
}

func deleteKey(ctx context.Context, keys acmepb.KeysClient, r *acmepb.KeyRequest) (proto.Message, output.Show, error) {
	key, err := keys.Delete(ctx, r)
	return key, func(p *output.Printer) { p.Line("deleted ACME key %s", key.GetTsigName()) }, err
}
