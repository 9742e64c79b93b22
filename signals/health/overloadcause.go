package health

import (
	"slices"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals"
)

const envoyOverloadedCode = "envoy-overloaded"

// tooSlow are the failures that an Envoy without enough CPU causes.
var tooSlow = []signals.Cause{signals.ConnectTimeout, signals.Timeout, signals.NoAnswer, signals.DeadlineExceeded}

// overloadBehind blames an overloaded Envoy for calls that time out, if it is the server's, or that of the only caller that fails.
func (f *finder) overloadBehind(p *pb.Problem) *pb.Problem {
	to := destinationsOf(p)
	if len(f.overloadedEnvoys) == 0 || len(to) != 1 || !problem.Has(p.GetCode(), problem.Symptom) {
		return nil
	}
	leading := f.leadingFailure(to[0])
	if !slices.Contains(tooSlow, leading.Cause) {
		return nil
	}
	for _, envoy := range f.overloadedEnvoys {
		if slices.Contains(destinationsOf(envoy), to[0]) || slices.Contains(envoy.GetObjects(), "workload/"+leading.Caller) {
			return envoy
		}
	}
	return nil
}
