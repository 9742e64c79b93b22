package file

import (
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/internal/yamlfile"
)

// Mistakes is everything wrong with a services file, in order of lines.
type Mistakes []yamlfile.Mistake

// shown is how many mistakes an error prints.
const shown = 50

// Error lists the mistakes, one a line.
func (m Mistakes) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d mistake(s) in the services file; it was not applied:", len(m))
	for i, one := range m {
		if i == shown {
			fmt.Fprintf(&b, "\n  and %d more", len(m)-shown)
			break
		}
		fmt.Fprintf(&b, "\n  %s", one)
	}
	return b.String()
}

// mistake is a single one, of a whole document.
func mistake(n *yaml.Node, reason string) Mistakes {
	return Mistakes{{Line: n.Line, Column: n.Column, Reason: reason}}
}

// errTooBig is wrapped with the limit that was passed.
var errTooBig = errors.New("services file is too big")

// errBlank is wrapped with what was found. A file may be empty because it is being written, because
// the disk was full, or because a template produced nothing.
var errBlank = errors.New(`the services file is empty; expected services, or "services: []" to withdraw all`)

// noServicesReason explains why a file with only clients withdraws no service.
const noServicesReason = `it has "clients:" and no "services:"; the services that it published remain published. Write "services: []" to withdraw them`
