package output

import (
	"strconv"
	"strings"

	"github.com/federator/federator/internal/api/pb"
)

// Count formats a number.
func Count[T uint32 | uint64](n T) string { return strconv.FormatUint(uint64(n), 10) }

// PortList writes ports as "http:8080/TCP dns:53/UDP".
func PortList(ports []*pb.ServicePort) string {
	texts := make([]string, len(ports))
	for i, p := range ports {
		texts[i] = Count(p.GetNumber()) + "/" + p.GetProtocol()
		if p.GetName() != "" {
			texts[i] = p.GetName() + ":" + texts[i]
		}
	}
	return strings.Join(texts, " ")
}

// ShowWarnings prints one line for each warning.
func ShowWarnings(p *Printer, warnings []string) {
	for _, w := range warnings {
		p.Line("warning: %s", w)
	}
}

// ShowWarningsAfterGap is like [ShowWarnings], but first prints an empty line if there are any.
func ShowWarningsAfterGap(p *Printer, warnings []string) {
	if len(warnings) > 0 {
		p.Gap()
	}
	ShowWarnings(p, warnings)
}
