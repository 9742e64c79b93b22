package ingressxds

import (
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// ParseNode reads the value of [ingress.MetadataKey] in a node. It ignores the fields of later releases.
func ParseNode(metadata *structpb.Value) (*ingress.Node, error) {
	node := &ingress.Node{}
	if err := translate.DecodeMetadata(metadata, node); err != nil {
		return nil, err
	}
	return node, ValidateNode(node)
}

// ValidateNode reports the first problem.
func ValidateNode(node *ingress.Node) error {
	unusable := func(a netip.Addr) bool { return !ir.IsHostAddress(a) && !a.IsUnspecified() }
	second := node.AdvertiseSecond
	switch listen := node.Listen; {
	case !traffic.IsSubdomain(node.Gateway):
		return fmt.Errorf("gateway %.80q: expected the name of a Gateway", node.Gateway)
	case len(listen) == 0 || len(listen) > 2 || len(listen) == 2 && listen[0].Is4() == listen[1].Is4() || slices.ContainsFunc(listen, unusable):
		return errors.New("expected one address to listen on, or one of IPv4 and one of IPv6")
	case !ir.IsHostAddress(node.Address):
		return fmt.Errorf("address %.80q: expected the IP address at which the replicas reach the gateway", node.Address)
	case node.Advertise.IsValid() && !ir.IsHostAddress(node.Advertise):
		return fmt.Errorf("advertised address %.80q: expected the IP address at which clients reach the gateway", node.Advertise)
	case second.IsValid() && (!ir.IsHostAddress(second) || !node.Advertise.IsValid() || second.Is4() == node.Advertise.Is4()):
		return fmt.Errorf("advertised address %.80q: expected one address to advertise, or one of IPv4 and one of IPv6", second)
	case node.StatusPort == 0:
		return errors.New("expected a status port from 1 to 65535")
	}
	for i, name := range []string{node.Secrets, node.Files, node.SystemRoots} {
		if (name != "" || i == 0) && (!path.IsAbs(name) || len(name) > ir.MaxName) {
			return fmt.Errorf("path %.80q: expected an absolute path of at most %d bytes", name, ir.MaxName)
		}
	}
	return nil
}
