package agent

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/demo"
	"github.com/federator/federator/cmd/federator/internal/usage"
)

func (a *app) devCmd() *cobra.Command {
	var dir string
	var story, verbose bool
	cmd := &cobra.Command{
		Use: "dev", Short: "Run a demo federation on this machine", Args: usage.Args(cobra.NoArgs),
		Long: `Run a demo federation on this machine: three regions of three replicas, with demo
services and clients. It is set up with the same commands as a production federation.
They are saved in commands.txt in the state directory. Press Ctrl-C to stop it.

The first line of output is the URL of a web page that shows the federation live. Its
buttons fail an endpoint, and kill and restore a region. If Envoy is installed, an ingress
gateway takes requests for the demo services.

Region k (1 us-west, 2 eu-central, 3 asia-east) has its endpoints on 127.10.k.n.
Its replica r (0 to 2) serves DNS on 127.0.0.1, port 8600+10k+r.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			binary, err := os.Executable()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithCancel(cmd.Context())
			defer cancel()
			go endWithGoRun(ctx, cancel)
			return a.dev(ctx, demo.Options{Dir: dir, Binary: binary, Out: a.Out, Verbose: verbose}, story)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "directory for the state, dev.json and the logs (default: a temporary folder, removed at the end)")
	cmd.Flags().BoolVar(&story, "story", false, "run and measure a sequence of failures and recoveries; exit 0 only if every step passes")
	cmd.Flags().BoolVar(&verbose, "verbose", false, "print every command as it runs")
	return cmd
}

func (a *app) dev(ctx context.Context, options demo.Options, story bool) error {
	lab, err := demo.Open(options)
	if err != nil {
		return err
	}
	defer lab.Close()
	if story {
		if err := lab.Start(ctx); err != nil {
			return err
		}
		return demo.RunStory(ctx, lab)
	}
	page, err := lab.ServePage(ctx)
	if err != nil {
		return err
	}
	defer page.Close()
	lab.Say("Open the web page: %s\n", page.URL)
	if err := lab.Start(ctx); err != nil {
		if ctx.Err() != nil {
			return nil // the user pressed Ctrl-C during the start
		}
		return err
	}
	lab.StartGateway(ctx)
	lab.RunClients(ctx, func() {
		lab.Say("%s", lab.Guide(page.URL))
		page.Ready()
	})
	lab.Say("\nstopping the demo")
	return nil
}

// endWithGoRun stops the demo when the "go run" that started it exits, because "go run" forwards no signal except Ctrl-C.
func endWithGoRun(ctx context.Context, end func()) {
	parent := os.Getppid()
	comm, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", parent))
	if err != nil || strings.TrimSpace(string(comm)) != "go" {
		return
	}
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for os.Getppid() == parent {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
	end()
}

// devEndpointsCmd serves the demo endpoints of one region. It is part of dev.
func (a *app) devEndpointsCmd() *cobra.Command {
	return &cobra.Command{
		Use: "dev-endpoints SERVICE@REGION/ZONE=IP:PORT...", Short: "Serve demo endpoints", Hidden: true, Args: usage.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error { return demo.ServeDemo(cmd.Context(), args, a.Out) },
	}
}
