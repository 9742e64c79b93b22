//go:build linux

// Command up starts real Kubernetes clusters on this machine, each with a node that
// has the images of federator and Envoy, writes a kubeconfig with a context for each, and removes
// everything when it is interrupted. It is for trying federator by hand; package
// controlplane says what it needs.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/controlplane"
)

// envoyImage is the name that "federator install" and "federator mesh" use by default.
const envoyImage = "docker.io/envoyproxy/envoy:distroless-v1.40.2"

func main() { os.Exit(run()) }

func run() int {
	kubeconfig := flag.String("kubeconfig", "bin/clusters.kubeconfig", "where the kubeconfig goes; overwritten")
	envoy := flag.String("envoy", "", "the path of Envoy, from which the image of gateways and sidecars is made")
	binary := flag.String("binary", "", "the path of the federator to put into the image, built without cgo; by default the checkout is compiled")
	networks := flag.String("networks", "flat", "flat, or separate: the pods of different clusters then cannot reach each other")
	flag.Usage = func() {
		fmt.Fprintf(flag.CommandLine.Output(), "usage: go run ./test/controlplane/up [FLAGS] [CLUSTER...], from the root of the checkout\n")
		flag.PrintDefaults()
	}
	flag.Parse()
	names := flag.Args()
	if len(names) == 0 {
		names = []string{"us-west", "eu-central", "asia-east"}
	}
	if *networks != "flat" && *networks != "separate" {
		fmt.Fprintf(os.Stderr, "error: --networks: expected flat or separate, found %q\n", *networks)
		return 2
	}
	_, noIPTables := exec.LookPath("iptables")
	options := controlplane.Options{
		Clusters: names, Nodes: true, DNS: true, PodCertificates: controlplane.HasPodCertificates(), Progress: os.Stderr,
		LoadBalancers: true, HostPorts: noIPTables == nil, SeparateNetworks: *networks == "separate",
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := up(ctx, options, *binary, *envoy, *kubeconfig); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		return 1
	}
	return 0
}

// up holds the clusters until ctx ends.
func up(ctx context.Context, options controlplane.Options, binary, envoy, kubeconfig string) (err error) {
	if binary != "" {
		if binary, err = filepath.Abs(binary); err != nil {
			return err
		}
		if _, err := os.Stat(binary); err != nil {
			return fmt.Errorf("the federator for the image: %w", err)
		}
	}
	dir, err := os.MkdirTemp("", "federator-up-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	var (
		world  *controlplane.World
		images = []string{filepath.Join(dir, "federator.tar")}
	)
	// The first error ends the other work, so that it is shown at once.
	work, preparing := errgroup.WithContext(ctx)
	if envoy != "" {
		images = append(images, filepath.Join(dir, "envoy.tar"))
		work.Go(func() error {
			return controlplane.WriteImage(images[1], controlplane.Image{Names: []string{envoyImage}, Program: envoy, Dynamic: true})
		})
	}
	sample := filepath.Join(dir, "sample.tar")
	var noSample error // the clusters are useful without it
	work.Go(func() error {
		defer announce("building the image of the sample application")()
		noSample = controlplane.WriteSampleImage(preparing, sample)
		if noSample != nil && preparing.Err() == nil {
			fmt.Fprintln(os.Stderr, "warning: the clusters will lack the image of the sample application in docs/mesh/sidecars.md:", noSample)
		}
		return nil
	})
	work.Go(func() error {
		defer announce("building the federator image")()
		return controlplane.BuildFederator(preparing, ".", binary, images[0])
	})
	work.Go(func() (err error) {
		defer announce("starting the clusters")()
		world, err = controlplane.Start(preparing, options)
		return err
	})
	err = work.Wait()
	if world != nil {
		defer func() { err = errors.Join(err, world.Close(), os.RemoveAll(kubeconfig)) }()
	}
	if err != nil {
		return err
	}
	if noSample == nil {
		images = append(images, sample)
	}
	if err := load(ctx, world, images); err != nil {
		return err
	}
	if kubeconfig, err = filepath.Abs(kubeconfig); err != nil {
		return err
	}
	if err := handOver(world.Kubeconfig, kubeconfig); err != nil {
		return err
	}
	fmt.Printf("%d clusters are up, with contexts of their names, until Ctrl-C:\n  export KUBECONFIG=%s\n", len(world.Clusters), kubeconfig)
	if p := world.Program("kubectl"); p != "" {
		fmt.Printf("  alias kubectl=%s\n", p)
	}
	if envoy == "" {
		fmt.Println("they have no image of Envoy, so gateways and sidecars will not start; see why make tools fails")
	}
	<-ctx.Done()
	fmt.Println("removing them")
	return nil
}

// load puts images on the node of every cluster.
func load(ctx context.Context, world *controlplane.World, images []string) error {
	defer announce("loading the images onto the nodes")()
	work, ctx := errgroup.WithContext(ctx)
	for _, c := range world.Clusters {
		for _, image := range images {
			work.Go(func() error { return c.Load(ctx, image) })
		}
	}
	return work.Wait()
}

// announce prints a step now, and again every 20 seconds until the returned function is called.
func announce(step string) (done func()) {
	fmt.Fprintln(os.Stderr, step)
	began := time.Now()
	ctx, done := context.WithCancel(context.Background())
	go func() {
		for wait.For(ctx, 20*time.Second) {
			fmt.Fprintf(os.Stderr, "still %s (%s)\n", step, time.Since(began).Round(time.Second))
		}
	}()
	return done
}

// handOver copies the kubeconfig of the world, which is an administrator's, for its
// owner only.
func handOver(from, to string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	if err := os.RemoveAll(to); err != nil { // what is there may have other rights
		return err
	}
	return os.WriteFile(to, content, 0o600)
}
