package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/cmd/federator/internal/usage"
)

// ErrUnreachable says that no agent answered.
var ErrUnreachable = errors.New("no agent answers")

// Flags holds the flags that select an agent: through the local socket, over mTLS with an
// operator's certificate, or through the API server of its cluster.
type Flags struct {
	Socket   string
	address  string
	identity string

	Contexts       []string
	Kubeconfig     string
	KubeconfigData []byte // standard input, with "--kubeconfig -"
	Namespace      string

	// ConnectInCluster connects through the API server of --context. The root command sets it, so that
	// this package does not depend on the Kubernetes client.
	ConnectInCluster func(context.Context, *Flags) (Conn, error)
}

// Conn is a connection to an agent.
type Conn interface {
	grpc.ClientConnInterface
	Close() error
}

const defaultDataDir = "/var/lib/federator"

// Register adds the connection flags to a flag set.
func (r *Flags) Register(flags *pflag.FlagSet, env func(string) string) {
	flags.StringVar(&r.Socket, "socket", DefaultSocket(env), "path of the agent's socket (env FEDERATOR_SOCKET, else FEDERATOR_DATA_DIR/federator.sock)")
	flags.StringVar(&r.address, "address", env("FEDERATOR_ADDRESS"), "HOST:PORT of a remote agent; requires --identity (env FEDERATOR_ADDRESS)")
	flags.StringVar(&r.identity, "identity", env("FEDERATOR_IDENTITY"),
		"directory of an operator certificate, from \"federator operator create\" (env FEDERATOR_IDENTITY)")
	flags.StringArrayVar(&r.Contexts, "context", nil, "kubeconfig context of the cluster to connect to")
	flags.StringVar(&r.Kubeconfig, "kubeconfig", "", "kubeconfig file for --context (default: KUBECONFIG, else ~/.kube/config)")
	flags.StringVar(&r.Namespace, "federator-namespace", kubenames.DefaultNamespace, "namespace in which federator is installed")
}

// DataDirOf returns the data directory that the environment selects.
func DataDirOf(env func(string) string) string {
	return cmp.Or(env("FEDERATOR_DATA_DIR"), defaultDataDir)
}

// DefaultSocket returns the socket that the environment selects.
func DefaultSocket(env func(string) string) string {
	if socket := env("FEDERATOR_SOCKET"); socket != "" {
		return socket
	}
	return filepath.Join(DataDirOf(env), "federator.sock")
}

// Connect returns a connection to the agent. Except with --context, it dials only at the first RPC.
func (r *Flags) Connect(ctx context.Context) (Conn, error) {
	limit := grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponseBytes))
	switch {
	case len(r.Contexts) > 0:
		return r.ConnectInCluster(ctx, r)
	case r.address == "" && r.identity != "":
		return nil, usage.Errorf("--identity needs --address HOST:PORT of an agent")
	case r.address == "":
		path, err := filepath.Abs(r.Socket)
		if err != nil {
			return nil, err
		}
		return grpc.NewClient("unix:"+path, grpc.WithTransportCredentials(insecure.NewCredentials()), limit)
	case r.identity == "":
		return nil, usage.Errorf("--address needs --identity DIR with an operator certificate; create one with \"federator operator create NAME --role ROLE\"")
	}
	credentials, err := operatorCredentials(ctx, r.identity, r.address)
	if err != nil {
		return nil, err
	}
	return grpc.NewClient("passthrough:///"+r.address, grpc.WithTransportCredentials(credentials), limit)
}

// LoadKubeconfig calls read for "--kubeconfig -", and keeps the result for all contexts.
func (r *Flags) LoadKubeconfig(read func(path string) ([]byte, error)) (err error) {
	if r.Kubeconfig == "-" {
		r.KubeconfigData, err = read(r.Kubeconfig)
	}
	return err
}

// Validate returns a usage error if the flags contradict each other or do not apply to cmd.
func (r *Flags) Validate(cmd *cobra.Command) error {
	replacementFlags := strings.Fields(cmd.Annotations[usage.ContextAlternative]) // those that cmd accepts in place of --context
	switch {
	case len(r.Contexts) > 0 && cmd.Annotations[usage.Local] != "":
		return usage.Errorf("%s works on this machine only; remove --context", cmd.CommandPath())
	case len(r.Contexts) > 0 && (cmd.Flags().Changed("address") || cmd.Flags().Changed("socket")):
		return usage.Errorf("--context, --address and --socket are three ways to reach an agent; pass only one of them")
	case len(r.Contexts) == 0 && r.Kubeconfig != "" && !slices.ContainsFunc(replacementFlags, cmd.Flags().Changed):
		return usage.Errorf("--kubeconfig needs --context to select a cluster; the current context is never used")
	}
	return nil
}

const maxResponseBytes = 64 << 20

func (r *Flags) String() string {
	if len(r.Contexts) > 0 {
		return "context " + strings.Join(r.Contexts, ", ")
	}
	return cmp.Or(r.address, "socket "+r.Socket)
}

// connectionLost is part of gRPC's error for a call that reached the agent and may have taken effect.
const connectionLost = "error reading from server"

const mayHaveTakenEffect = "If the command changes something, see whether it did before you repeat it"

// Explain turns an RPC error into a message that says what to do next.
func (r *Flags) Explain(err error) error {
	s, ok := status.FromError(err)
	if !ok || err == nil {
		return err
	}
	switch s.Code() {
	case codes.Unavailable:
		rejected := r.certificateRejection(s.Message())
		switch lost := strings.Contains(s.Message(), connectionLost); {
		case lost && rejected != nil:
			return fmt.Errorf("%w. The connection was lost before the response arrived. "+mayHaveTakenEffect, rejected)
		case lost:
			return fmt.Errorf("the connection to %s broke off before the response arrived (%s); the agent may have stopped. "+mayHaveTakenEffect,
				r, s.Message())
		case rejected != nil:
			return rejected
		}
		if len(r.Contexts) > 0 {
			return fmt.Errorf("%w in %s (%s); see federator check --context %s",
				ErrUnreachable, r, dialError(s.Message()), strings.Join(r.Contexts, " --context "))
		}
		return fmt.Errorf("%w on %s (%s); check that \"federator agent\" is running. "+
			"To use another agent, pass --socket, --context, or --address with --identity", ErrUnreachable, r, dialError(s.Message()))
	case codes.DeadlineExceeded:
		return fmt.Errorf("no answer from %s in time (%s); see \"federator status\", or pass a longer --timeout. "+mayHaveTakenEffect,
			r, s.Message())
	case codes.Unimplemented:
		return fmt.Errorf("the agent does not support this command (%s) because it runs another version; see \"federator version --agent\"", s.Message())
	case codes.InvalidArgument:
		return usage.Wrap(errors.New(s.Message()))
	}
	return errors.New(s.Message())
}

// ExplainFileError is like [Flags.Explain] for calls that send a file. An invalid file is not a usage error.
func (r *Flags) ExplainFileError(err error) error {
	err = r.Explain(err)
	if usageErr, ok := errors.AsType[usage.Error](err); ok {
		return usageErr.Unwrap()
	}
	return err
}

// dialError shortens gRPC's connection error to the operating system's error.
func dialError(text string) string {
	if i := strings.LastIndex(text, "dial "); i >= 0 {
		return strings.TrimSuffix(text[i:], `"`)
	}
	return text
}
