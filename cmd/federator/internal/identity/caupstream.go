package identity

import (
	"context"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/identity/upstreamca"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/pemfile"
)

// upstreamCommands returns the commands that place the root under an upstream CA.
func (a *app) upstreamCommands() []*cobra.Command {
	local := []*cobra.Command{a.caOfflineRootCmd(), a.caSignCmd()}
	for _, c := range local {
		c.Annotations = usage.WithLocal(c.Annotations)
	}
	return append(local, a.caCSRCmd(), a.caImportCmd(), a.caChange("detach", "Stop using the upstream CA; the next root is self-signed").Command)
}

func (a *app) caCSRCmd() *cobra.Command {
	cmd := a.Ask("csr", "Print a signing request for the next root, for an upstream CA", cobra.NoArgs,
		func(ctx context.Context, agent pb.OperatorClient, _ []string) (proto.Message, output.Show, error) {
			r, err := agent.ChangeCA(ctx, &pb.ChangeCARequest{Action: "csr"})
			return r, func(p *output.Printer) {
				text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: r.GetRequest()})
				p.Line("%s", text[:len(text)-1]) // without the final newline
				a.Progress("Ask for " + upstreamca.Wanted + ". Then import the certificate and its chain with: federator ca import FILE")
			}, err
		})
	cmd.Long = `Print a certificate signing request for the next root, to be signed by an upstream CA.
The key is generated in the authority region. The request uses the same key, and nothing
else changes, until you import the certificate with "federator ca import".`
	cmd.Example = "  federator ca csr > root.csr"
	return cmd
}

func (a *app) caImportCmd() *cobra.Command {
	c := a.caChange("import FILE...", "Rotate to a root that an upstream CA has signed")
	c.Long = `Import the certificate that the upstream CA issued for "federator ca csr", and rotate the
root to it. Include the whole chain, in any order, as PEM, DER or PKCS #7. If the certificate
is not usable, the error says what to request instead.`
	c.Example = "  federator ca import root.pem company-chain.pem"
	c.Args = usage.Args(cobra.MinimumNArgs(1))
	c.RunE = func(cmd *cobra.Command, files []string) error {
		for _, file := range files {
			text, err := a.ReadFile(file)
			if err != nil {
				return err
			}
			certificates, err := pemfile.Certificates(text)
			if err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
			c.request.Certificates = append(c.request.Certificates, identity.DER(certificates)...)
		}
		return a.changeCA(cmd.Context(), c)
	}
	return c.Command
}

func (a *app) caOfflineRootCmd() *cobra.Command {
	var name, keyFile string
	lifetime := durationpb.New(20 * 365 * brief.Day)
	cmd := &cobra.Command{
		Use: "offline-root DIR", Short: "Create an offline root to use as the upstream CA", Args: usage.Args(cobra.ExactArgs(1)),
		Long: `Write root.pem and its private key to a directory. The private key is encrypted with a key
from "federator recovery-key". The command does not need an agent.`,
		Example: `  federator recovery-key offline.key
  federator ca offline-root root --name "Acme Root" --key-file offline.key`,
		RunE: func(_ *cobra.Command, args []string) error {
			key, err := a.readSealKey(keyFile)
			if err != nil {
				return err
			}
			if err := upstreamca.NewOffline(args[0], name, key.Recipient(), lifetime.AsDuration(), time.Now()); err != nil {
				return err
			}
			file := filepath.Join(args[0], upstreamca.RootFile)
			return a.PrintResult(map[string]string{"certificate": file}, "distribute "+file+" to the systems that should trust the federation; store the directory and "+keyFile+" in separate places")
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "the root's common name")
	cmd.Flags().StringVar(&keyFile, "key-file", "", "a key file from \"recovery-key\", used to encrypt the root's key")
	cmd.Flags().Var(daysDuration{&lifetime}, "lifetime", "the root's lifetime")
	usage.Required(cmd, "name", "key-file")
	return cmd
}

func (a *app) caSignCmd() *cobra.Command {
	var dir, keyFile, socket string
	lifetime := durationpb.New(365 * brief.Day)
	cmd := &cobra.Command{
		Use: "sign REQUEST", Short: `Sign the request from "ca csr" with an offline root or an HSM key`, Args: usage.Args(cobra.ExactArgs(1)),
		Long: `Sign the request from "federator ca csr", and print the certificate with its chain.
Pass the output to "federator ca import". The command does not need an agent.`,
		Example: "  federator ca sign root.csr --root root --key-file offline.key > chain.pem",
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := a.ReadFile(args[0])
			if err != nil {
				return err
			}
			request, err := pemfile.Request(text)
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			ca, err := a.openUpstream(cmd.Context(), dir, keyFile, socket)
			if err != nil {
				return err
			}
			chain, err := ca.Sign(request, lifetime.AsDuration(), time.Now())
			if err != nil {
				return err
			}
			a.Progress(fmt.Sprintf("certified the key %s as a root of %s", identity.PublicKeyID(request.PublicKey).Short(), request.URIs[0]))
			text = identity.PEM(chain...)
			return a.PrintResult(map[string]string{"chain": string(text)}, string(text[:len(text)-1]))
		},
	}
	cmd.Flags().StringVar(&dir, "root", "", `the directory that "ca offline-root" created`)
	cmd.Flags().StringVar(&keyFile, "key-file", "", "the key file that decrypts the offline root's key")
	cmd.Flags().StringVar(&socket, "signer", "", "the socket of federator-pkcs11; replaces --root and --key-file")
	cmd.Flags().Var(daysDuration{&lifetime}, "lifetime", "the certificate's lifetime")
	return cmd
}

func (a *app) openUpstream(ctx context.Context, dir, keyFile, socket string) (upstreamca.CA, error) {
	switch {
	case socket != "" && dir == "" && keyFile == "":
		return upstreamca.Dial(ctx, socket)
	case socket != "" || dir == "" || keyFile == "":
		return upstreamca.CA{}, usage.Errorf("expected --root with --key-file, or --signer alone")
	}
	key, err := a.readSealKey(keyFile)
	if err != nil {
		return upstreamca.CA{}, err
	}
	return upstreamca.OpenOffline(dir, key)
}
