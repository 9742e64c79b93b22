package replica

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"strconv"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/mesh/webhook"
	"github.com/federator/federator/replica/preview"
)

// injection is the feature that adds sidecars to the cluster's pods.
func (r *Replica) injection() feature.Feature {
	if !r.cfg.Kubernetes.Sidecars.Enabled {
		return feature.Feature{}
	}
	self := r.info.Replica
	core := r.kube.API.CoreInformers.Core().V1()
	server := &webhook.Server{
		Options: r.cfg.Kubernetes.Sidecars, Core: r.kube.API.Core, Namespace: r.names.namespace,
		Services: core.Services().Lister(), Namespaces: core.Namespaces().Lister(), LimitRanges: core.LimitRanges().Lister(),
		TrustDomain: r.info.TrustDomain, Region: self.Region, Cluster: self.Cluster, Release: self.Build, TLS: r.tls(), Log: r.log,
	}
	if r.pod != nil {
		host, _ := os.Hostname() // only a fallback: with hostNetwork, this is the node's name and not the pod's
		server.Pod = cmp.Or(os.Getenv("POD_NAME"), host)
	}
	serve := func(ctx context.Context) error {
		host, _, _ := net.SplitHostPort(r.port.Addr().String())
		l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(cmp.Or(server.Options.WebhookPort, inject.WebhookPort))))
		if err != nil {
			return fmt.Errorf("listen for the sidecar webhook: %w", err)
		}
		return server.Serve(ctx, l)
	}
	// Follow keeps the webhook's trusted roots current. KeepEarlierAddresses serves the old addresses that running pods still dial.
	// Kills reports the sidecars that ran out of memory to "federator check".
	return feature.Feature{Run: []func(context.Context) error{serve, server.Follow, server.KeepEarlierAddresses}, Snapshot: r.kube.Local.Kills}
}

// previewer evaluates a proposed change against the calls that this replica has seen, for "federator apply" on another replica.
func (r *Replica) previewer() *preview.Previewer {
	return &preview.Previewer{Surveyor: r.plaintextSurveyor(), TrustDomain: r.info.TrustDomain, XDSClients: r.xdsServersWithClients}
}

func (r *Replica) xdsServersWithClients(ctx context.Context) []*pb.XDSServer {
	return r.xds.RegionStatus(ctx, &pb.XDSStatusRequest{Clients: true})
}

// plaintextSurveyor connects "federator mtls require" to the reports of plaintext calls that sidecars send to the xDS port.
func (r *Replica) plaintextSurveyor() *strictmtls.Surveyor {
	s := &strictmtls.Surveyor{Members: r.members, Catalog: r.catalog, Connect: r.peers.Client, Log: &r.xds.Plaintext.Table}
	s.Load = r.load.Store
	if r.xds.Local != nil { // the cluster's own pods and Services, known only with sidecars or ingress
		s.Cluster = &strictmtls.Cluster{Directory: r.xds.Local, Namespace: r.names.namespace, Describe: r.kube.DescribePod}
	}
	return s
}
