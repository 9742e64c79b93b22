package lookups

import (
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
)

// queried is a name of the form [PREFIX.]NAME.NAMESPACE.svc.SUFFIX. It is zero for any other name.
type queried struct {
	prefix  string
	service catalog.ServiceName
	suffix  string
}

func parseName(name string) queried {
	labels := strings.Split(name, ".")
	at := slices.Index(labels[min(2, len(labels)):], "svc") + 2
	if at < 2 {
		return queried{}
	}
	service := catalog.ServiceName{Namespace: labels[at-1], Name: labels[at-2]}
	if service.Validate() != nil {
		return queried{}
	}
	return queried{strings.Join(labels[:at-2], "."), service, strings.Join(labels[at+1:], ".")}
}

// hostName returns the plain name of a service.
func hostName(name catalog.ServiceName, zone string) string {
	return name.Name + "." + name.Namespace + ".svc." + zone
}
