package identity

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds/bundle"
)

func (a *app) trustDomainCmd() *cobra.Command {
	cmd := usage.Parent("trust-domain", "Federate with other SPIFFE trust domains")
	cmd.Long = `Federate with other SPIFFE trust domains. To stop trusting one, run
"federator delete trustdomain NAME".`
	cmd.AddCommand(a.trustDomainAddCmd(), a.trustDomainBundleCmd(),
		a.Ask("list", "List the foreign trust domains", cobra.NoArgs,
			func(ctx context.Context, agent pb.OperatorClient, _ []string) (proto.Message, output.Show, error) {
				r, err := agent.ListTrustDomains(ctx, &pb.ListTrustDomainsRequest{})
				return r, func(p *output.Printer) { trustDomainTable(p, r.GetTrustDomains()...) }, err
			}))
	return cmd
}

func domainName(nameOrID string) string { return strings.TrimPrefix(nameOrID, "spiffe://") }

func (a *app) trustDomainAddCmd() *cobra.Command {
	var bundleFile, webCA string
	request := &pb.PutTrustDomainRequest{}
	cmd := a.Ask("add NAME", "Trust a foreign trust domain, and distribute its bundle to workloads", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (_ proto.Message, _ output.Show, err error) {
			request.Name = domainName(args[0])
			if err := bundle.ValidateWorkloads(request.GetWorkloads()); err != nil {
				return nil, nil, usage.Errorf("--for: %v", err)
			}
			if request.Bundle, err = a.readOptionalBundle(bundleFile); err != nil {
				return nil, nil, err
			}
			if request.WebRoots, err = a.readOptionalBundle(webCA); err != nil {
				return nil, nil, err
			}
			r, err := agent.PutTrustDomain(ctx, request)
			return r, func(p *output.Printer) { trustDomainTable(p, r) }, err
		})
	cmd.Long = `Fetch a foreign trust domain's bundle, and distribute it to workloads. Every region then
refreshes the bundle at the interval of its refresh hint. It is kept separate from the
federation's own bundle.

Running the command again replaces all settings of the trust domain, and keeps only the bundle.`
	cmd.Example = `  federator trust-domain add partner.example --url https://spiffe.partner.example --for shop/checkout
  federator trust-domain add partner.example --url https://10.9.0.5:8443 \
    --endpoint-id spiffe://partner.example/spire/server --bundle partner.json --for 'shop/*'`
	f := cmd.Flags()
	f.StringVar(&request.Url, "url", "", "the URL of the bundle endpoint; without it, the bundle is never refreshed")
	f.StringVar(&request.EndpointId, "endpoint-id", "", "the SPIFFE ID of an https_spiffe endpoint; without it, the profile is https_web")
	f.StringVar(&bundleFile, "bundle", "", "a file with the current bundle, as JSON or certificates; used to verify an https_spiffe endpoint")
	f.StringVar(&webCA, "web-ca", "", "a file with the CAs that verify an https_web endpoint (default: the replicas' system CAs)")
	f.StringSliceVar(&request.Workloads, "for", nil,
		"the workloads that receive the bundle (required): NAMESPACE/ACCOUNT or NAMESPACE/*, repeatable, or '*' for all")
	f.BoolVar(&request.Force, "force", false, "add the trust domain even if this replica cannot fetch the bundle now")
	return cmd
}

func (a *app) readOptionalBundle(file string) ([]byte, error) {
	if file == "" {
		return nil, nil
	}
	content, err := a.ReadAtMost(file, bundle.MaxDocument)
	if err == nil && len(content) == 0 {
		return nil, fmt.Errorf("%s: expected certificates or a bundle, found an empty file", file)
	}
	return content, err
}

func trustDomainTable(p *output.Printer, all ...*pb.TrustDomainInfo) {
	p.Heading("TRUST DOMAIN", "PROFILE", "URL", "ROOTS", "JWT KEYS", "FOR", "FAILING SINCE")
	for _, d := range all {
		p.Row(d.GetName(), d.GetProfile(), d.GetUrl(), output.Count(d.GetRoots()), output.Count(d.GetJwtKeys()),
			cmp.Or(strings.Join(d.GetWorkloads(), ","), "every workload"), output.Time(d.GetFailingSince()))
	}
}

func (a *app) trustDomainBundleCmd() *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use: "bundle [NAME]", Short: "Print the federation's bundle, or that of a foreign trust domain", Args: usage.Args(cobra.MaximumNArgs(1)),
		Example: `  federator trust-domain bundle > acme.json
  federator trust-domain bundle partner.example --format pem > partner.pem`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				r, err := agent.GetBundles(ctx, &pb.GetBundlesRequest{})
				if err != nil {
					return err
				}
				text, err := bundleAs(r, domainName(strings.Join(args, "")), format)
				if err == nil {
					_, err = fmt.Fprintln(output.SafeWriter(a.Out), strings.TrimSpace(string(text)))
				}
				return err
			})
		},
	}
	cmd.Flags().StringVar(&format, "format", "spiffe", "spiffe or pem; for the federation's own bundle, also openid-configuration or keys (OpenID Connect)")
	return cmd
}

// bundleAs formats the bundle of a trust domain. An empty name selects the federation's own bundle, which is the first in r.
func bundleAs(r *pb.GetBundlesResponse, name, format string) ([]byte, error) {
	i := slices.IndexFunc(r.GetBundles(), func(d *pb.DomainBundle) bool { return name == "" || d.GetTrustDomain() == name })
	if i < 0 {
		return nil, fmt.Errorf("there is no bundle of %.200q; see federator trust-domain list", name)
	}
	switch b, err := bundle.Parse(r.GetBundles()[i].GetBundle()); {
	case err != nil, format == "spiffe":
		return r.GetBundles()[i].GetBundle(), err
	case format == "pem":
		return identity.PEM(identity.DER(b.Roots)...), nil
	case format == "keys" && i == 0:
		return b.OpenIDKeys()
	case format == "openid-configuration" && i == 0:
		return bundle.Discovery(r.GetIssuer())
	}
	return nil, usage.Errorf("--format %q: expected spiffe or pem, or, for the federation's own bundle, openid-configuration or keys", format)
}
