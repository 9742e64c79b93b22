package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/identity"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/provisioner"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/wait"
)

// The certificate's directory and Envoy's admin socket, in the volume that the pod's containers share.
const (
	ingressSVID  = provisioner.Directory + "/svid"
	ingressAdmin = provisioner.Directory + "/admin.sock"
)

// ingressPodCmd runs next to Envoy in the pods that the ingress controller creates.
func (a *app) ingressPodCmd() *cobra.Command {
	var pod identity.GatewayPod
	var initialize bool
	cmd := &cobra.Command{
		Use:    "ingress-pod",
		Short:  "Prepare and drain the Envoy of a Gateway in its pod (used by the ingress controller)",
		Hidden: true,
		Args:   usage.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			log := a.Logger(cli.Log{Level: "info", Format: "json"})
			if initialize {
				return a.initializeIngressPod(cmd.Context(), log, &pod)
			}
			drain := func(ctx context.Context) error { return ingress.DrainEnvoy(ctx, ingressAdmin) }
			return pod.Run(cmd.Context(), a.App, log, ingressSVID, drain)
		},
	}
	pod.Flags(cmd.Flags(), a.Env)
	pod.UseOrdinaryAudience()
	cmd.Flags().BoolVar(&initialize, "init", false, "write the bootstrap and the first certificate, and exit")
	return usage.RunsLocally(cmd)
}

func (a *app) initializeIngressPod(ctx context.Context, log *slog.Logger, pod *identity.GatewayPod) error {
	keeper, err := pod.Keeper(a.App, log, ingressSVID) // fetches the certificate into that directory
	if err != nil {
		return err
	}
	node, err := ingressNode(a.Env)
	if err != nil {
		return err
	}
	xds := a.Env("FEDERATOR_XDS")
	if _, _, err := net.SplitHostPort(xds); err != nil {
		return usage.Errorf("FEDERATOR_XDS must be the HOST:PORT of the replicas' xDS server: %w", err)
	}
	region, _ := pod.Place()
	config := &bootstrap.Config{
		TrustDomain: keeper.ID.TrustDomain,
		Servers:     []*pb.XDSServer{{Address: xds}},
		Node:        a.Env("POD_NAME"),
		Locality:    catalog.Locality{Region: region},
		SVID:        ingressSVID,
		CPU:         acceptqueue.OfContainer(a.Env(envoyprocess.CPULimitVariable)),
	}
	bootstrapJSON, err := json.Marshal(bootstrap.LimitMemory(config.Ingress(node, ingressAdmin), a.Env(envoyprocess.MemoryLimitVariable)))
	if err != nil {
		return err
	}
	err = errors.Join(
		files.MakePublicDir(config.SVID),
		cli.WriteEnvoySecrets(node.Secrets, config.EnvoySecrets()),
		files.WriteIfChanged(filepath.Join(node.Secrets, provisioner.BootstrapFile), bootstrapJSON, 0o644))
	if err != nil {
		return err
	}
	return wait.Retry(ctx, log, "get the first certificate", wait.AnyError, func() error {
		_, err := keeper.Once(ctx)
		return err
	})
}

// ingressNode describes the pod's Envoy from the variables of the downward API.
func ingressNode(env func(string) string) (ingress.Node, error) {
	node := ingress.Node{Gateway: env(provisioner.GatewayVariable), StatusPort: ingress.StatusPort, Secrets: provisioner.Directory}
	for i, text := range strings.Split(env("POD_IPS"), ",") {
		address, err := netip.ParseAddr(text)
		if err != nil {
			return node, usage.Errorf("POD_IPS must be the pod's addresses: %w", err)
		}
		if i == 0 {
			node.Address = address
		}
		if address.Is4() {
			node.Listen = append(node.Listen, netip.IPv4Unspecified())
		} else {
			node.Listen = append(node.Listen, netip.IPv6Unspecified())
		}
	}
	return node, nil
}
