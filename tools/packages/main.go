// Command packages builds the release archives and packages of federator, with their checksums:
// tar archives for Linux and macOS, deb and rpm packages for Linux, and the Helm chart.
//
//	go run -C tools ./packages -out ../bin/packages
//
// The packages are described by deploy/packages/nfpm.yaml, and built by the nFPM of tools/nfpm.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "packages:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) (err error) {
	flags := flag.NewFlagSet("packages", flag.ContinueOnError)
	source := flags.String("source", "..", "the checkout")
	out := flags.String("out", "../bin/packages", "the directory to write to")
	platforms := flags.String("platforms", "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64", "the platforms, separated by commas")
	version := flags.String("version", "", "the version of the packages (default: that of the program)")
	if err := flags.Parse(args); err != nil {
		return err
	}
	b := builder{version: *version}
	if b.source, err = filepath.Abs(*source); err != nil {
		return err
	}
	if b.out, err = filepath.Abs(*out); err != nil {
		return err
	}
	if b.work, err = os.MkdirTemp("", "federator-packages-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.work)
	return b.build(ctx, strings.Split(*platforms, ","))
}
