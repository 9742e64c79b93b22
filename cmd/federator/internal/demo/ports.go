package demo

import (
	"errors"
	"fmt"
	"net"
)

// This range is below the ephemeral ports. Otherwise an outgoing connection could take the port of a killed replica as its source
// port, and the replica could not restart.
const firstPort, lastPort = 17_000, 30_000

// freePorts returns n ports that are free for TCP and UDP on 127.0.0.1.
func freePorts(n int) ([]int, error) {
	var ports []int
	for port := firstPort; port < lastPort && len(ports) < n; port++ {
		if checkAddressFree(fmt.Sprintf("127.0.0.1:%d", port)) == nil {
			ports = append(ports, port)
		}
	}
	if len(ports) < n {
		return nil, fmt.Errorf("expected %d free ports on 127.0.0.1 from %d to %d, found %d", n, firstPort, lastPort, len(ports))
	}
	return ports, nil
}

func checkAddressFree(address string) error {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	udp, err := net.ListenPacket("udp", address)
	if err == nil {
		err = udp.Close()
	}
	return errors.Join(err, tcp.Close())
}

// checkFree reports every address of the plan that is taken.
func (p *Plan) checkFree() error {
	var errs []error
	try := func(what, address string) {
		if err := checkAddressFree(address); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", what, err))
		}
	}
	for _, r := range p.Replicas {
		try(r.Name+" DNS", r.DNS)
		try(r.Name+" xDS", r.XDS)
		try(r.Name+" RPC", r.RPC)
		try(r.Name+" gossip", r.Gossip)
		try(r.Name+" HTTP", r.HTTP)
	}
	for _, e := range p.Endpoints {
		try("endpoint of "+e.Service, e.Address)
	}
	if len(errs) > 0 {
		return fmt.Errorf("%w\nif another \"federator dev\" is running, stop it first", errors.Join(errs...))
	}
	return nil
}
