package main

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/internal/api/grpcbuffers"
	"github.com/federator/federator/mesh/cni"
)

func main() {
	if filepath.Base(os.Args[0]) == cni.PluginName { // the binary is also the CNI plugin, which gets no arguments
		os.Exit(cni.RunPlugin(os.Getenv, os.Stdin, os.Stdout))
	}
	grpcbuffers.Install()
	// Each command sets up its own handling of SIGHUP. Until then, the signal must not stop an agent.
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the process at once
	a := newApp(os.Getenv, cli.Stdio{In: os.Stdin, Out: os.Stdout, Err: os.Stderr})
	a.QueueLibraryLogs()
	os.Exit(a.execute(ctx, os.Args[1:]))
}
