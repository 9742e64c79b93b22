package pod

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// Self describes the pod that this process runs in. The values come from the downward API.
type Self struct {
	// Name and Namespace identify the pod. UID distinguishes it from an earlier pod with the same name.
	Name, Namespace, UID string
	// Node is the node it runs on.
	Node string
	// IP is the pod's address, HostIP the node's.
	IP, HostIP netip.Addr
}

// FromEnvironment reads POD_NAME, POD_NAMESPACE, POD_UID, POD_IP, HOST_IP and
// NODE_NAME, and reports everything that is wrong with them.
func FromEnvironment(env func(string) string) (Self, error) {
	self := Self{Name: env("POD_NAME"), Namespace: env("POD_NAMESPACE"), UID: env("POD_UID"), Node: env("NODE_NAME")}
	var errs []error
	for name, value := range map[string]string{"POD_NAME": self.Name, "POD_NAMESPACE": self.Namespace, "POD_UID": self.UID, "NODE_NAME": self.Node} {
		if value == "" {
			errs = append(errs, fmt.Errorf("%s is not set", name))
		}
	}
	for name, field := range map[string]*netip.Addr{"POD_IP": &self.IP, "HOST_IP": &self.HostIP} {
		address, err := netip.ParseAddr(env(name))
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
		*field = address
	}
	if self.Name != "" {
		_, _, err := self.Ordinal()
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return self, fmt.Errorf("this command must run in a pod of a StatefulSet that sets the downward API variables; see federator manifests --help: %w", err)
	}
	return self, nil
}

// Ordinal returns the name of the pod's StatefulSet, and the pod's ordinal.
func (s Self) Ordinal() (set string, ordinal int, err error) { return ordinalOf(s.Name) }

func ordinalOf(name string) (set string, ordinal int, err error) {
	i := strings.LastIndexByte(name, '-')
	if i > 0 {
		ordinal, err = strconv.Atoi(name[i+1:])
	}
	if i <= 0 || err != nil || ordinal < 0 {
		return "", 0, fmt.Errorf("pod %q: expected the name of a pod of a StatefulSet, such as federator-0", name)
	}
	return name[:i], ordinal, nil
}
