package demo

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/internal/xds/envoyprocess"
)

const (
	// gatewayIP is in the client network of zone a of us-west.
	gatewayIP, gatewayPort = "127.10.1.100", "8680"
	gatewayProcess         = "envoy"
)

const gatewayObjects = `apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: federator
  listeners:
    - {name: http, protocol: HTTP, port: %s}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: storefront, namespace: shop}
spec:
  parentRefs:
    - {kind: Gateway, name: edge}
  rules:
    - backendRefs:
        - {name: checkout, port: %s}
`

// StartGateway runs an ingress gateway in us-west if Envoy is installed. The demo works without one, so a failure
// only changes the guide.
func (l *Lab) StartGateway(ctx context.Context) {
	envoy, err := exec.LookPath(cmp.Or(os.Getenv("FEDERATOR_ENVOY"), "envoy"))
	if err != nil {
		l.gatewayGuide = "\nTo try an ingress gateway and see percentiles of latency, install Envoy 1.40 or later, and start the demo again.\n"
		return
	}
	l.progress("an ingress gateway starts in us-west")
	if err := l.startGateway(ctx, envoy); err != nil {
		l.expect(gatewayProcess, false)
		l.gatewayGuide = fmt.Sprintf("\nThe ingress gateway did not start; it requires Envoy 1.40 or later: %v\n", err)
		return
	}
	var fail []string
	for _, e := range l.at("us-west", "shop/checkout") {
		fail = append(fail, e.FailURL)
	}
	l.gatewayGuide = fmt.Sprintf(`
Send a request through the ingress gateway of us-west. Then fail that region's endpoints, and send another:
  curl http://%s:%s/
  curl -X POST %s
  federator get gateway shop/edge        # it is in %s
  federator top --gateway shop/edge --socket %s
`, gatewayIP, gatewayPort, strings.Join(fail, " "), l.gatewayFile("gateway.yaml"), l.in("us-west")[0].Socket)
}

// callGateway sends requests through the gateway, if it runs, until ctx ends. They give "federator top" and the web
// page percentiles to show.
func (l *Lab) callGateway(ctx context.Context) {
	client := &http.Client{Timeout: extraWait, Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for l.running(gatewayProcess) && wait.For(ctx, callPause) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+gatewayIP+":"+gatewayPort+orderPath, nil)
		if err != nil {
			return
		}
		if response, err := client.Do(request); err == nil { // Envoy counts the failures
			_ = response.Body.Close()
		}
	}
}

func (l *Lab) gatewayFile(name string) string { return filepath.Join(l.dir, "gateway", name) }

func (l *Lab) startGateway(ctx context.Context, envoy string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	dir, socket := l.gatewayFile(""), l.in("us-west")[0].Socket
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	_, port, _ := strings.Cut(l.at("us-west", "shop/checkout")[0].Address, ":")
	if err := os.WriteFile(l.gatewayFile("gateway.yaml"), fmt.Appendf(nil, gatewayObjects, gatewayPort, port), 0o600); err != nil {
		return err
	}
	issue := []string{"svid", "issue", "shop/" + ingress.Account("edge"), "--out", dir, "--socket", socket}
	for _, args := range [][]string{{"apply", "-f", l.gatewayFile("gateway.yaml"), "--socket", socket}, issue} {
		if _, err := l.Federator(ctx, args...); err != nil {
			return err
		}
	}
	if err := l.launch("the gateway's certificate", l.gatewayFile("svid.log"), true, append(issue, "--renew")...); err != nil {
		return err
	}
	args := []string{"ingress", "bootstrap", "shop/edge", "--ip", gatewayIP, "--svid", dir, "--socket", socket}
	config := l.gatewayFile("envoy.yaml")
	text, err := l.run(ctx, "federator "+strings.Join(args, " ")+" > "+config, args...)
	if err == nil {
		err = os.WriteFile(config, text, 0o600)
	}
	if err != nil {
		return err
	}
	return l.runEnvoy(ctx, exec.Command(envoy, append([]string{"-c", config, "--concurrency", "1"}, envoyprocess.IngressFlags()...)...))
}

// runEnvoy returns when Envoy is ready.
func (l *Lab) runEnvoy(ctx context.Context, cmd *exec.Cmd) error {
	if err := l.command("%s &", strings.Join(cmd.Args, " ")); err != nil {
		return err
	}
	log := l.gatewayFile("envoy.log")
	p, err := l.begin(gatewayProcess, log, cmd)
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.processes[gatewayProcess] = p
	l.mu.Unlock()
	client := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	return l.await(ctx, "Envoy to be ready", func() error {
		if !p.Running() {
			return fmt.Errorf("%w: %s", errEnded, child.Tail(log, 3))
		}
		answer, err := client.Get(fmt.Sprintf("http://%s:%d%s", gatewayIP, ingress.StatusPort, ingress.ReadyPath))
		if err != nil {
			return err
		}
		_ = answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return fmt.Errorf("%s says %s", ingress.ReadyPath, answer.Status)
		}
		return nil
	})
}
