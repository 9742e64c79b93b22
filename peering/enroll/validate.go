package enroll

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// The size limits of a join request, in bytes.
const (
	maxDiskID   = 64
	maxAddress  = 262 // a host name of 253, a colon, a port, and brackets
	maxBuild    = 128
	maxProtocol = 1 << 16 // a version number, not a size
)

// ReplicaFromWire validates a replica's description of itself. The caller must set PublicKey
// and JoinedAt from verified data.
func ReplicaFromWire(p *pb.Replica) (catalog.Replica, error) {
	r := catalog.Replica{
		Name: p.GetName(), Region: p.GetRegion(), Cluster: p.GetCluster(), Zone: p.GetZone(), Network: p.GetNetwork(), DiskID: p.GetDiskId(),
		PeerAddress: p.GetPeerAddress(), GossipAddress: p.GetGossipAddress(), DNSAddress: p.GetDnsAddress(),
		Recipient: p.GetRecipient(), Build: p.GetBuild(),
		// A huge number is capped just above the limit, so that it fits an int and still fails the validation.
		MinProtocol: int(min(p.GetMinProtocol(), maxProtocol+1)), MaxProtocol: int(min(p.GetMaxProtocol(), maxProtocol+1)),
	}
	return r, validateReplica(&r)
}

// ReplicaToWire converts a replica to its protobuf form.
func ReplicaToWire(r *catalog.Replica) *pb.Replica {
	return &pb.Replica{
		Name: r.Name, Region: r.Region, Cluster: r.Cluster, Zone: r.Zone, Network: r.Network, DiskId: r.DiskID,
		PeerAddress: r.PeerAddress, GossipAddress: r.GossipAddress, DnsAddress: r.DNSAddress,
		Recipient: r.Recipient, PublicKey: r.PublicKey, Build: r.Build,
		MinProtocol: uint32(max(r.MinProtocol, 0)), MaxProtocol: uint32(max(r.MaxProtocol, 0)),
	}
}

// validateReplica returns all validation errors of a replica.
func validateReplica(r *catalog.Replica) error {
	errs := []error{
		catalog.ValidateLabel("name", r.Name),
		catalog.ValidateLabel("region", r.Region),
		catalog.ValidateCluster(r.Cluster),
		validateAddress("peer address", r.PeerAddress),
		validateAddress("gossip address", r.GossipAddress),
		identity.ValidateRecipient(r.Recipient),
	}
	if r.Zone != "" {
		errs = append(errs, catalog.ValidateLabel("zone", r.Zone))
	}
	if r.Network != "" {
		errs = append(errs, catalog.ValidateLabel("network", r.Network))
	}
	if r.DNSAddress != "" {
		errs = append(errs, validateAddress("DNS address", r.DNSAddress))
	}
	if len(r.DiskID) > maxDiskID || catalog.ValidateLabel("disk id", r.DiskID) != nil {
		errs = append(errs, errors.New("disk id: expected a DNS label"))
	}
	if len(r.Build) > maxBuild || !printable(r.Build) {
		errs = append(errs, fmt.Errorf("build: expected at most %d printable characters", maxBuild))
	}
	if r.MinProtocol < 1 || r.MaxProtocol < r.MinProtocol || r.MaxProtocol > maxProtocol {
		errs = append(errs, fmt.Errorf("protocol range %d to %d: expected an ascending range that starts at 1 or higher", r.MinProtocol, r.MaxProtocol))
	}
	return errors.Join(errs...)
}

func validateAddress(what, s string) error {
	host, port, err := net.SplitHostPort(s)
	if err != nil || host == "" || len(s) > maxAddress || !printable(s) {
		return fmt.Errorf("%s %.80q: expected HOST:PORT, at which other replicas can reach this one", what, s)
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		return fmt.Errorf("%s %s: other replicas cannot connect to an unspecified address; use an address that they can reach", what, s)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%s %.80q: expected a port of 1 to 65535", what, s)
	}
	return nil
}

func printable(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}

// parseRequests checks the certificate requests of a joiner against its description of itself.
func parseRequests(trustDomain string, req *pb.EnrollRequest, r *catalog.Replica) (*identity.Request, error) {
	csr, err := parseCSR(trustDomain, req.GetCsr(), r.Region, r.Name)
	if err != nil {
		return nil, err
	}
	if len(req.GetIntermediateCsr()) == 0 {
		return csr, nil
	}
	ca, err := identity.ParseRequest(req.GetIntermediateCsr())
	if err != nil {
		return nil, fmt.Errorf("request for the region's CA: %w", err)
	}
	if bytes.Equal(ca.SPKI, csr.SPKI) {
		return nil, errors.New("request for the region's CA: expected a key of its own, found the replica's")
	}
	return csr, nil
}

func parseCSR(trustDomain string, der []byte, region, name string) (*identity.Request, error) {
	csr, err := identity.ParseRequest(der)
	if err != nil {
		return nil, err
	}
	if want := identity.ReplicaID(trustDomain, region, name); csr.ID != want {
		return nil, fmt.Errorf("certificate request: expected the identity %s, found %s", want, csr.ID)
	}
	return csr, nil
}

// checkRelease returns an [ErrIncompatible] if the other side of a join is too old.
func checkRelease(peer string, highest int) error {
	if err := raftprotocol.CheckPeer(peer, highest); err != nil {
		return &remoteError{sentinel: ErrIncompatible, message: err.Error()}
	}
	return nil
}
