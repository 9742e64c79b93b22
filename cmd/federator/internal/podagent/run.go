package podagent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/identity"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/capture"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/peering/svid"
)

// The entries of the directory that the agent shares with Envoy.
const svidDirectory, pinsFile, adminSocket = "svid", "pins", "admin.sock"

// maxConnections limits the memory that callers of the probe port can occupy.
const maxConnections = 1024

func (a *app) runCmd() *cobra.Command {
	var pod identity.SidecarPod
	cmd := &cobra.Command{
		Use: "run", Short: "Capture the pod's connections, renew its certificate and answer its probes", Args: usage.Args(cobra.NoArgs),
		Long: `Install the pod's capture rules, or wait for the CNI plugin to do so, and write Envoy's bootstrap.
Then keep the pod's certificate valid, and perform the pod's probes and hooks for the kubelet.
The webhook sets the environment that this command needs.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.run(cmd.Context(), &pod) },
	}
	pod.Flags(cmd.Flags(), a.Env)
	return usage.RunsLocally(cmd)
}

func (a *app) run(ctx context.Context, pod *identity.SidecarPod) error {
	config, err := inject.ParseAgentConfig(a.Env(inject.ConfigVariable))
	if err != nil {
		return usage.Errorf("this command runs only in an injected pod: %w", err)
	}
	node, err := podNode(a.Env, inject.Directory)
	if err != nil {
		return usage.Wrap(err)
	}
	if config.Capture == inject.CaptureInit {
		if err := installCapture(config.Excluded); err != nil {
			return err
		}
	}
	certificates := config.CertificateSources()
	node.ClientCertificates = certificates.Names()
	if err := certificates.Write(node.Secrets); err != nil {
		return err
	}
	b, err := bootstrapConfig(pod, node, a.Env("FEDERATOR_XDS"))
	if err != nil {
		return err
	}
	b.CPU = acceptqueue.OfContainer(a.Env(envoyprocess.CPULimitVariable))
	if err := writeBootstrap(b, node, a.Env(envoyprocess.MemoryLimitVariable)); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", ":"+strconv.Itoa(sidecar.ProbePort))
	if err != nil {
		return fmt.Errorf("listen for the kubelet's probes: %w", err)
	}
	debug.SetGCPercent(25) // there is one agent in every pod, and it is mostly idle
	runtime.GOMAXPROCS(1)  // with more, each probe wakes several threads
	log := a.Logger(cli.Log{Level: "info", Format: "json"})
	start := newStartHook(inject.Directory, log)
	probes := newProber(config.Actions, node.Addresses[0], dialProgram, log)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return serve(ctx, listener, routes(start, probes), log) })
	g.Go(func() error { return start.awaitCapture(ctx) })
	g.Go(func() error { return a.keepCertificate(ctx, pod, log) })
	g.Go(func() error {
		certificates.Keep(ctx, node.Secrets, log)
		return nil
	})
	return g.Wait()
}

// installCapture writes the rules, and then becomes [sidecar.User], which drops the capabilities of the process.
func installCapture(excluded capture.Config) error {
	if err := capture.Install(excluded); err != nil {
		return err
	}
	if err := syscall.Setuid(sidecar.User); err != nil {
		return fmt.Errorf("become user %d: %w; the container needs the capability SETUID", sidecar.User, err)
	}
	return nil
}

// podNode describes the sidecar from the variables of the downward API.
func podNode(env func(string) string, dir string) (sidecar.Node, error) {
	node := sidecar.Node{Pod: env("POD_NAME"), Secrets: dir, Release: version.Build()}
	for text := range strings.SplitSeq(env("POD_IPS"), ",") {
		address, err := netip.ParseAddr(text)
		if err != nil {
			return node, fmt.Errorf("POD_IPS must be the pod's addresses: %w", err)
		}
		node.Addresses = append(node.Addresses, address)
	}
	return node, node.Validate()
}

func bootstrapConfig(pod *identity.SidecarPod, node sidecar.Node, xds string) (*bootstrap.Config, error) {
	if _, _, err := net.SplitHostPort(xds); err != nil {
		return nil, usage.Errorf("FEDERATOR_XDS must be the HOST:PORT of the replicas' xDS server: %w", err)
	}
	trustDomain, region := pod.Place()
	return &bootstrap.Config{
		TrustDomain: trustDomain,
		Servers:     []*pb.XDSServer{{Address: xds}},
		Node:        node.Pod,
		Locality:    catalog.Locality{Region: region},
		SVID:        filepath.Join(node.Secrets, svidDirectory),
	}, nil
}

func writeBootstrap(b *bootstrap.Config, node sidecar.Node, memoryLimit string) error {
	text, err := json.Marshal(bootstrap.LimitMemory(b.Sidecar(node, filepath.Join(node.Secrets, adminSocket)), memoryLimit))
	if err != nil {
		return err
	}
	return errors.Join(
		files.MakePublicDir(b.SVID), // Envoy can watch only a directory that exists
		cli.WriteEnvoySecrets(node.Secrets, b.EnvoySecrets()),
		files.WriteIfChanged(filepath.Join(node.Secrets, inject.BootstrapFile), text, 0o644))
}

// keepCertificate renews the certificate until ctx ends. It retries every failure, because the probes of the
// program fail while this process is not running.
func (a *app) keepCertificate(ctx context.Context, pod *identity.SidecarPod, log *slog.Logger) error {
	var keeper *svid.Keeper
	err := wait.Retry(ctx, log, "read the pod's token", wait.AnyError, func() (err error) {
		keeper, err = pod.Keeper(a.App, log, filepath.Join(inject.Directory, svidDirectory), filepath.Join(inject.Directory, pinsFile))
		return err
	})
	if err != nil {
		return nil // ctx has ended
	}
	keeper.Retryable = wait.AnyError
	return keeper.Run(ctx)
}

func routes(start *startHook, probes *prober) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+preparedPath, start.servePrepared)
	mux.HandleFunc("GET "+inject.StartedPath, start.serveStarted)
	mux.HandleFunc("GET "+inject.FlushedPath, newStopHook(start.admin, start.log).serveFlushed)
	mux.Handle("GET /", probes)
	return mux
}

func serve(ctx context.Context, l net.Listener, handler http.Handler, log *slog.Logger) error {
	server := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: 2 * time.Second,
		MaxHeaderBytes:    8 << 10,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	server.SetKeepAlivesEnabled(false)
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(netutil.LimitListener(l, maxConnections)); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the kubelet's probes: %w", err)
	}
	return nil
}
