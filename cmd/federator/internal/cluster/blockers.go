package cluster

import (
	"fmt"
	"strings"

	"github.com/federator/federator/kube/link"
	"github.com/federator/federator/peering/pb"
)

// reportBlockers prints problems to standard error. It returns an error if one is severe.
func (a *app) reportBlockers(problems []*pb.Problem) error {
	for _, p := range problems {
		if p.GetSeverity() == "info" {
			continue
		}
		fmt.Fprintf(a.Err, "%s: %s (%s)\n  expected: %s\n  found:    %s\n  do:       %s\n", strings.ToUpper(p.GetSeverity()), p.GetSubject(), p.GetCode(),
			p.GetExpected(), p.GetFound(), strings.ReplaceAll(p.GetAction(), "\n", "\n            "))
	}
	if n := len(link.Severe(problems)); n > 0 {
		return fmt.Errorf("found %d blocking problem(s); nothing was changed", n)
	}
	return nil
}
