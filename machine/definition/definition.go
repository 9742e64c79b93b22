// Package definition reads what a machine registers, from flags and from registration files.
// docs/reference/machines.md describes both for users.
//
// Ports and network checks have the syntax of a services file, and package source/file parses them.
// Flags are converted to the YAML of a file, so that there is only one validation.
package definition

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/lease"
)

// Service is one endpoint of a service on this machine.
type Service struct {
	Name catalog.ServiceName `json:"service"`
	// Address is invalid if the machine is to choose one that its token allows.
	Address netip.Addr     `json:"address,omitzero"`
	Zone    string         `json:"zone,omitempty"`
	Weight  uint32         `json:"weight"`
	Ports   []catalog.Port `json:"ports"`
	// Checks must all pass for the endpoint to be healthy.
	Checks []Check `json:"checks,omitempty"`
}

// Key tells the endpoints of one machine apart. Instances of one service differ in their address or lowest port.
func (s Service) Key() string {
	key := s.Name.String()
	if s.Address.IsValid() {
		key += " at " + s.Address.String()
	}
	return fmt.Sprintf("%s on port %d", key, lease.Registration{Ports: s.Ports}.Key().Endpoint.Port())
}

// Check is a health check that runs on the machine. It is a command check if it has a Command, a TTL check
// if it has a TTL, and otherwise a network check.
type Check struct {
	// Check has the timing of all checks, and the request of a network check. Its Port is not used.
	catalog.Check
	// Number is the port that a network check connects to, and Address its address. If Address is invalid,
	// it connects to the endpoint's address.
	Number  uint16     `json:"portNumber,omitempty"`
	Address netip.Addr `json:"address,omitzero"`

	// Command is a program and its arguments. The check passes if it exits with one of ExitCodes.
	Command   []string `json:"command,omitempty"`
	ExitCodes []int    `json:"exitCodes,omitempty"`

	// TTL is how often the program must modify File. File may be empty only for "federator run", which then provides one.
	TTL  time.Duration `json:"ttl,omitempty"`
	File string        `json:"file,omitempty"`
}

// IsNetwork reports whether the check uses HTTP, TCP or gRPC.
func (c Check) IsNetwork() bool { return len(c.Command) == 0 && c.TTL == 0 }

// String names the check in logs. It omits the arguments of a command and the query of a path, which may be secrets.
func (c Check) String() string {
	switch {
	case len(c.Command) > 0:
		return "command " + c.program()
	case c.TTL > 0:
		return fmt.Sprintf("ttl %s", c.TTL)
	}
	return fmt.Sprintf("%s port %d", c.Asks(), c.Number)
}

// program names a command without its arguments and variables, which may be secret.
func (c Check) program() string {
	if len(c.Command) == 3 && c.Command[1] == "-c" {
		if words := strings.Fields(c.Command[2]); len(words) > 0 && !strings.Contains(words[0], "=") {
			return words[0]
		}
	}
	return c.Command[0]
}
