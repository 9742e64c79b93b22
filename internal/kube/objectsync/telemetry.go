package objectsync

import "github.com/federator/federator/internal/traffic"

func (c *converter) telemetryPolicy(it *item) {
	policy, err := readSpec[traffic.Telemetry](it.object)
	if err != nil {
		it.problem = invalid(err)
		return
	}
	it.spec, it.warnings = encode(it.created, policy), policy.Limitations().Warnings()
}
