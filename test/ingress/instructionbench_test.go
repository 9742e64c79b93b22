//go:build e2e

package ingress

import (
	"testing"

	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/callgrind"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/envoy"
)

func TestPerformanceIngressInstructions(t *testing.T) {
	result.Require(t)
	counter := callgrind.New(t, envoy.Program(t))
	t.Setenv("FEDERATOR_ENVOY", counter.Program)
	count := func(address string, pid int) float64 {
		return counter.PerRequest(func(requests int) error { return sendRequests(address, requests) }, pid)[0]
	}
	backend := startLeanServer(t)
	e := newRoutedGateway(t, performance.NewFleet(t), layout{host: "app-%d.example.com", path: "/"}, 30, backend).envoy
	inGateway := count(e.At(8080), e.Cmd.Process.Pid)
	e.Kill()

	cmd := envoy.Command(t, "$CONFIG")
	minimal := startContender(t, "a minimal Envoy", backend, minimalEnvoy, cmd.Path, cmd.Args[1:]...)
	result.Record(t, result.Row{
		Table: "instructions", What: "Instructions for one request in an ingress gateway with 30 routes",
		Value: inGateway, Baseline: count(minimal.address, minimal.pid), BaselineName: minimal.name, Max: 180_000,
	})
}
