package bootstrap

import (
	"cmp"
	"fmt"
	"net/netip"
	"path"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/grpc"
)

// Config holds what an xDS client needs in order to connect. It contains no secrets.
type Config struct {
	TrustDomain string
	Servers     []*pb.XDSServer
	// Node is the client's display name. Locality is used if its address matches no client network.
	Node     string
	Locality catalog.Locality
	// SVID is the directory that "federator svid" writes to.
	SVID string
	// Language is that of a gRPC client, in lower case. It may be empty.
	Language string
	// CPU is the limit of a sidecar or a gateway, or zero if it has none.
	CPU acceptqueue.CPU
}

func (b *Config) cpu() acceptqueue.CPU { return cmp.Or(b.CPU, acceptqueue.DefaultCPU) }

// Document is a file's content, to be written as JSON or YAML.
type Document = map[string]any

// Addresses are those of the servers, each once.
func (b *Config) Addresses() (out []string) {
	for _, s := range b.Servers {
		out = lists.AppendNew(out, s.GetAddress())
	}
	return out
}

func (b *Config) files() Document {
	return Document{
		"certificate_file": path.Join(b.SVID, svid.CertificateFile), "private_key_file": path.Join(b.SVID, svid.KeyFile),
		"ca_certificate_file": path.Join(b.SVID, svid.BundleFile),
		"refresh_interval":    "30s", // the default of 10 minutes is longer than a certificate may live
	}
}

// GRPC returns the bootstrap for gRPC clients and servers that connect directly to the replicas. Its first
// entry in xds_servers leads to every replica; replicalist.go says how, and why grpc-go must have no other.
func (b *Config) GRPC() Document {
	credentials := Document{"type": "tls", "config": b.files()}
	if !b.listsReplicas() {
		return b.grpc(credentials, b.firstTarget())
	}
	allReplicas := "xds://" + grpc.ReplicasAuthority + "/" + b.Servers[0].GetCertificateName()
	out := b.grpc(credentials, allReplicas)
	metadata := Document{grpc.ReplicasMetadataKey: b.Addresses()}
	out["node"] = Document{"id": b.Node, "locality": b.Locality, "metadata": metadata}
	out["authorities"] = Document{grpc.ReplicasAuthority: Document{"xds_servers": b.grpcServers(credentials, b.Addresses()...)}}
	// If gRPC's C core starts while no replica runs, its stream to the first entry waits forever. Its fallback
	// to other entries is correct.
	if slices.Contains([]string{"python", "cpp", "c++"}, b.Language) {
		out["xds_servers"] = b.grpcServers(credentials, append([]string{allReplicas}, b.Addresses()...)...)
		metadata[grpc.FallbackMetadataKey] = true
	}
	return out
}

// GRPCByRelay returns the bootstrap for gRPC clients that connect through a local relay.
func (b *Config) GRPCByRelay(relay netip.AddrPort) Document {
	return b.grpc(Document{"type": "insecure"}, relay.String())
}

func (b *Config) grpc(credentials Document, target string) Document {
	return Document{
		"node":                                   Document{"id": b.Node, "locality": b.Locality},
		"xds_servers":                            b.grpcServers(credentials, target),
		"certificate_providers":                  Document{grpc.CertificateProvider: Document{"plugin_name": "file_watcher", "config": b.files()}},
		"server_listener_resource_name_template": ir.ServerPrefix + "%s",
	}
}

func (b *Config) grpcServers(credentials Document, targets ...string) (servers []Document) {
	features := []string{"xds_v3"}
	// Node keeps a deleted resource in its cache, and ignores it as unchanged when the service is
	// created again (grpc-js-xds 1.14). Its calls still fail meanwhile, because a deleted service
	// has no endpoints. Java would keep calling the last endpoints, so it must not get this.
	if b.Language == "node" {
		features = append(features, "ignore_resource_deletion")
	}
	for _, target := range targets {
		servers = append(servers, Document{"server_uri": target, "channel_creds": []Document{credentials}, "server_features": features})
	}
	return servers
}

// listsReplicas reports whether every server can list the replicas, and has the same name in its certificate.
func (b *Config) listsReplicas() bool {
	name := b.Servers[0].GetCertificateName()
	return name != "" && !slices.ContainsFunc(b.Servers, func(s *pb.XDSServer) bool { return s.GetCertificateName() != name })
}

// firstTarget is for servers that do not list the replicas. In Kubernetes, the address of the first is a
// name of all. On machines, the first server resolves such a name at its own DNS port.
func (b *Config) firstTarget() string {
	first := b.Servers[0]
	port := translate.PortOfAddress(first.GetAddress())
	otherPort := func(address string) bool { return translate.PortOfAddress(address) != port }
	if first.GetSharedName() == "" || len(b.Addresses()) == 1 || slices.ContainsFunc(b.Addresses(), otherPort) {
		return first.GetAddress()
	}
	return fmt.Sprintf("dns://%s/%s:%d", first.GetDnsAddress(), first.GetSharedName(), port)
}

// ReachesAllReplicas reports whether a client of [Config.GRPC] works while any one replica does.
func (b *Config) ReachesAllReplicas() bool { return len(b.Addresses()) == 1 || b.listsReplicas() }
