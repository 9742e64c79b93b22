package eastwestxds

import (
	"cmp"
	"fmt"
	"net/netip"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// Gateway describes one east-west gateway. Its bootstrap carries it in the node's metadata.
type Gateway struct {
	// Name is a DNS label that is unique in the region.
	Name string `json:"name"`
	// Address is where it listens, and where the clients and replicas of its network reach it.
	Address netip.Addr `json:"address"`
	// Advertise lists the HOST:PORT at which other networks reach its tunnel port. It may be empty.
	Advertise []string `json:"advertise,omitempty"`
	// Cluster is where it runs. The default is the cluster of the replica that it connects to.
	Cluster string `json:"cluster,omitempty"`
	// MetricsFrom limits who gets its metrics, which name the other regions.
	MetricsFrom MetricsReaders `json:"metricsFrom,omitzero"`
}

const MetadataKey = "federator-gateway"

// Node is the value of [MetadataKey].
type Node struct {
	Gateway
	// Secrets is the directory of the files of [bootstrap.Config.EnvoySecrets].
	Secrets   string `json:"secrets"`
	AdminPort uint16 `json:"adminPort"`
}

// Validate reports the first problem.
func (g *Gateway) Validate() error {
	if err := catalog.ValidateLabel("gateway name", brief.Clip(g.Name, 80, "")); err != nil {
		return err
	}
	if !ir.IsHostAddress(g.Address) {
		return fmt.Errorf("gateway address %.80q: expected the IP address at which the gateway's own network reaches it", g.Address)
	}
	if len(g.Advertise) > catalog.MaxGatewayAddresses {
		return fmt.Errorf("expected at most %d advertised addresses, found %d", catalog.MaxGatewayAddresses, len(g.Advertise))
	}
	for _, address := range g.Advertise {
		if !ir.IsHostPort(address) {
			return fmt.Errorf("advertised address %.80q: expected HOST:PORT with an IP address or a DNS name, for example gateway.example.com:%d", address, catalog.GatewayTunnelPort)
		}
	}
	if g.Cluster != "" {
		return catalog.ValidateCluster(brief.Clip(g.Cluster, 300, ""))
	}
	return nil
}

// ParseNode parses and validates the metadata of a gateway.
func ParseNode(metadata *structpb.Value) (*Node, error) {
	g := new(Node)
	if err := translate.DecodeMetadata(metadata, g); err != nil {
		return nil, err
	}
	return g, cmp.Or(g.Validate(), (&envoy.Proxy{Secrets: g.Secrets}).Validate())
}
