package objects

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// agent is the server against which the tests run commands: replica a, alone in region us-west and cluster west-1, with a real
// Raft log. It serves only the Objects API, and allows every caller.
type agent struct {
	stderr bytes.Buffer // of the last command line

	t      *testing.T
	kinds  kinds.Registry
	socket string
	node   *state.Node
	server *operator.Server
	root   *identity.Root
}

// noXDS is a region in which no replica serves xDS.
type noXDS struct{ operator.XDS }

func (noXDS) RegionStatus(context.Context, *pb.XDSStatusRequest) []*pb.XDSServer { return nil }

type raftStream struct{ net.Listener }

func (raftStream) Dial(a raft.ServerAddress, d time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(a), d)
}

func newAgent(t *testing.T, registry kinds.Registry) *agent {
	t.Helper()
	const domain = "acme.example"
	a := &agent{t: t, kinds: registry}
	self := catalog.Replica{
		Name: "a", Region: "us-west", Cluster: "west-1", DiskID: "disk", PeerAddress: "127.0.0.1:7443", GossipAddress: "127.0.0.1:7946",
		Recipient: "age1a", PublicKey: []byte("key"), MinProtocol: state.MinProtocol, MaxProtocol: state.Protocol,
	}
	a.openRaft(self, t.TempDir(), true)
	var err error
	a.root, err = identity.NewRoot(domain, time.Now())
	must.OK(t, err)
	c := catalog.New(self.Region, self.Region)
	store := &objectapi.Store{
		Self: self, TrustDomain: domain, Started: time.Now(), Now: time.Now, Catalog: c, Raft: a.node, Proposer: a,
		Known: &membership.Members{Self: self, TrustDomain: domain, Catalog: c}, Meta: provenance.Callers{Replica: self.Name}.Meta,
	}
	a.server = operator.New(operator.Config{
		Store: store, Raft: a.node, Trust: identity.NewVerifier(domain, a.root.Certificate), XDS: noXDS{},
		Gossip: struct{ operator.Gossip }{}, Rotations: struct{ operator.Rotations }{}, // the Objects API calls neither
	})
	_, err = a.Propose(t.Context(), state.Meta{Actor: "test"}, &state.Found{
		TrustDomain: domain, Region: self.Region, Epoch: 1, Authority: true, Founder: "f", Replica: self, Intermediate: a.root.Certificate.Raw,
	})
	must.OK(t, err)
	server := grpc.NewServer()
	kindspb.RegisterObjectsServer(server, a.server.Objects(registry, func(context.Context, catalog.Role) error { return nil }))
	a.serve(server)
	return a
}

func (a *agent) openRaft(self catalog.Replica, dir string, bootstrap bool) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(a.t, err)
	node, err := state.Open(state.Options{
		Dir: dir, RaftID: self.RaftID(), Stream: raftStream{l}, Bootstrap: bootstrap, Timing: state.Timing{Heartbeat: 50 * time.Millisecond},
		AddressOf: func(string) (string, bool) { return l.Addr().String(), true },
	})
	must.OK(a.t, err)
	a.node = node
	a.t.Cleanup(func() { must.OK(a.t, node.Shutdown()) })
	await.True(a.t, time.Minute, "a leader", a.node.IsLeader)
}

func (a *agent) serve(server *grpc.Server) {
	dir, err := os.MkdirTemp("", "objects") // the path of t.TempDir is too long for a socket
	must.OK(a.t, err)
	a.socket = filepath.Join(dir, "s")
	l, err := net.Listen("unix", a.socket)
	must.OK(a.t, err)
	done := make(chan struct{})
	go func() { _ = server.Serve(l); close(done) }()
	a.t.Cleanup(func() {
		server.Stop()
		<-done
		must.OK(a.t, os.RemoveAll(dir))
	})
}

// Propose runs a command and copies its effect to the catalog.
func (a *agent) Propose(ctx context.Context, meta state.Meta, cmd state.Command) (state.Result, error) {
	result, err := a.node.Propose(ctx, meta, cmd)
	if err != nil {
		return result, err
	}
	return result, a.server.Catalog.Reset(a.node.Own(), time.Now())
}

func (a *agent) CatchUp(ctx context.Context) error {
	_, err := a.node.Barrier(ctx)
	return err
}

// audit returns the action and the target of every audit entry.
func (a *agent) audit() (entries []string) {
	a.node.Read(func(st *state.State) {
		for _, e := range st.Audit(0) {
			entries = append(entries, e.Action+" "+e.Target)
		}
	})
	return entries
}

// run executes a command line and returns its standard output.
func (a *agent) run(stdin, line string) (string, error) {
	var out bytes.Buffer
	a.stderr.Reset()
	env := func(name string) string { return map[string]string{"FEDERATOR_SOCKET": a.socket}[name] }
	app := cli.New(env, cli.Stdio{In: strings.NewReader(stdin), Out: &out, Err: &a.stderr})
	app.Timeout = time.Minute
	root := &cobra.Command{Use: "federator", SilenceUsage: true, SilenceErrors: true}
	root.PersistentFlags().StringVarP(&app.Format, "output", "o", "text", "")
	app.Connection.Register(root.PersistentFlags(), env)
	root.AddCommand(commands{app, a.kinds}.all()...)
	root.AddCommand(&cobra.Command{Use: "token"}) // a command whose name is not a kind
	root.SetArgs(strings.Fields(line))
	err := root.ExecuteContext(a.t.Context())
	return out.String(), err
}

const noStdin = ""

// succeeds runs a command line whose output must contain the given texts.
func (a *agent) succeeds(stdin, line string, want ...string) string {
	a.t.Helper()
	out, err := a.run(stdin, line)
	if err != nil {
		a.t.Fatalf("%s: %v", line, err)
	}
	contains(a.t, line, out, want)
	return out
}

// fails runs a command line whose error must contain the given texts.
func (a *agent) fails(stdin, line string, want ...string) {
	a.t.Helper()
	out, err := a.run(stdin, line)
	if err == nil {
		a.t.Fatalf("%s: expected an error, found the output:\n%s", line, out)
	}
	contains(a.t, line, err.Error(), want)
}

func contains(t *testing.T, line, text string, want []string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(text, w) {
			t.Errorf("%s: expected %q in:\n%s", line, w, text)
		}
	}
}
