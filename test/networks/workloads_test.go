//go:build e2e

package networks

import (
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/federator/federator/test/internal/world"
)

func (r *region) podAddresses() []string {
	return []string{r.private(firstPod), r.private(firstPod + 1), r.private(firstPod + 2)}
}

// servicesFile exports the services of a region. The pods of west listen on the same addresses and
// ports as those of east, so a call that skips the gateways gets an answer from the wrong region.
func (w *site) servicesFile(r *region) string {
	const check = "check: {http: {path: /healthz, port: http}, interval: 1s, timeout: 5s, healthyThreshold: 1}"
	services := []string{"name: shop/cart, ports: [{name: grpc, port: 9001}]"}
	if r == w.west {
		services = append(services, "name: shop/stranger, identities: [shop/stranger], ports: [{name: grpc, port: 9000}]")
	} else {
		services = append(services,
			"name: shop/checkout, identities: [shop/checkout], ports: [{name: grpc, port: 9000}, {name: http, port: 8080}], "+check,
			"name: shop/web, ports: [{name: http, port: 8080}], "+check,
			"name: shop/ledger, headless: true, ports: [{name: grpc, port: 9001}]",
			"name: shop/syslog, ports: [{name: syslog, port: 514, protocol: UDP}]")
	}
	text := fmt.Sprintf("clients: [{prefix: %s/24}]\nservices:\n", r.private(0))
	for _, service := range services {
		text += fmt.Sprintf("  - {%s, endpoints: [{address: %s}]}\n", service, strings.Join(r.podAddresses(), "}, {address: "))
	}
	if r == w.east {
		text += fmt.Sprintf("  - {name: shop/cart-v2, ports: [{name: grpc, port: 9001}], endpoints: [{address: %s}]}\n", r.private(canaryPod))
	}
	return text
}

// One unhealthy pod of three spills no traffic, and recovered pods get theirs at once.
const policies = `
apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {name: default}
spec: {regionOrder: [east, south], overprovisioningPercent: 200, ramp: 0s}
---
apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {name: cart, namespace: shop}
spec: {weights: [{place: west, weight: 20}, {place: east, weight: 55}, {place: south, weight: 25}], ramp: 0s}
`

func cartWeights() percentages { return percentages{"west": 20, "east": 55, "south": 25} }

func (w *site) applyPolicies() {
	w.Admin(w.west.name, "apply", w.Write("policies.yaml", policies))
	w.Admin(w.east.name, "mtls", "require", "shop/checkout", "--port", "grpc", "--allow", "shop/frontend")
}

// renewSVID keeps the certificate of an identity current, and returns its directory.
func (w *site) renewSVID(r *region, h *world.Machine, identity string) string {
	w.Helper()
	dir, renewer := h.RenewSVID(identity)
	w.daemon(renewer)
	r.svids[identity] = dir
	return dir
}

// workload returns the command of a gRPC program, which reads its certificate often enough for the
// short lifetime.
func workload(h *world.Machine, role world.Role, bootstrap string, args ...string) *exec.Cmd {
	cmd := h.Command(world.Self(role, args...)...)
	cmd.Env = append(cmd.Env, "GRPC_XDS_BOOTSTRAP_CONFIG="+strings.ReplaceAll(bootstrap, `"30s"`, `"1s"`))
	return cmd
}

func (w *site) startPods(r *region) {
	addresses, identity := append(r.podAddresses(), r.private(canaryPod)), "shop/checkout"
	if r == w.west {
		identity = "shop/stranger"
	}
	h := w.privateHost(r, "pods", addresses...)
	bootstrap := w.Admin(r.name, "xds", "bootstrap", "--svid", w.renewSVID(r, h, identity), "--node", "pods")
	r.pods = w.daemon(h.Launch("pods", workload(h, serversRole, bootstrap, append([]string{r.name}, addresses...)...)))
	r.client = w.privateHost(r, "client", r.private(clientHost))
}

func (w *site) startClients() {
	everywhere := []string{"west", "east", "south"}
	w.startClient(w.west,
		&flow{name: "grpc:checkout", usual: []string{"east"}},
		&flow{name: "envoy-grpc:checkout", usual: []string{"east"}},
		&flow{name: "envoy-http:web", usual: []string{"east"}},
		&flow{name: "grpc:cart", usual: everywhere},
		&flow{name: "grpc:stranger", usual: []string{"west"}})
	w.startClient(w.east,
		&flow{name: "grpc:checkout", usual: []string{"east"}},
		&flow{name: "grpc:cart", usual: everywhere})
	config := w.Admin(w.west.name, "xds", "bootstrap", "--envoy", "--svid", w.west.svids["shop/frontend"], "--node", "sidecar")
	w.daemon(w.west.client.Envoy("sidecar", config, "--drain-time-s", "5", "-l", "info"))
}

// startClient starts a client that runs until the end, so each of its channels lives through all scenarios.
func (w *site) startClient(r *region, flows ...*flow) {
	var names []string
	for _, f := range flows {
		f.region, names = r.name, append(names, f.name)
	}
	bootstrap := w.Admin(r.name, "xds", "bootstrap", "--svid", w.renewSVID(r, r.client, "shop/frontend"), "--node", "client")
	cmd := workload(r.client, clientRole, bootstrap, names...)
	cmd.Stderr = os.Stderr
	output, err := cmd.StdoutPipe()
	w.Must(err)
	w.Must(r.client.Start(cmd))
	w.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended already
		_ = cmd.Wait()
	})
	go record(output, flows)
	w.flows = append(w.flows, flows...)
}

// flow returns a flow by its region and name.
func (w *site) flow(name string) *flow {
	w.Helper()
	for _, f := range w.flows {
		if f.String() == name {
			return f
		}
	}
	w.Fatalf("there is no flow %q", name)
	return nil
}

// remoteFlows go from west to east, and fail over to south.
func (w *site) remoteFlows() []*flow {
	return []*flow{w.flow("west grpc:checkout"), w.flow("west envoy-grpc:checkout"), w.flow("west envoy-http:web")}
}
