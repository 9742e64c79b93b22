package demo

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
)

const gatewayPort = "8680"

var gatewayIdentity = "shop/" + ingress.Account("edge")

func (s site) gatewayIP() string { return fmt.Sprintf("127.10.%d.100", s.number) }

func (s site) gatewayProcess() string { return "the Envoy of " + s.region }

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
    - name: account
      matches: [{path: {value: /account}}]
      backendRefs: [{name: accounts}]
    - name: shop
      backendRefs: [{name: checkout, port: %s}]
`

// StartGateway runs an ingress gateway in every region if Envoy is installed. The demo works without one, so a failure
// only changes the guide, the list of commands to try that the demo prints.
func (l *Lab) StartGateway(ctx context.Context) {
	envoy, err := exec.LookPath(cmp.Or(os.Getenv("FEDERATOR_ENVOY"), "envoy"))
	if err != nil {
		l.gatewayProblem = "\nTo try an ingress gateway and see percentiles of latency, install Envoy 1.40 or later, and start the demo again.\n"
		return
	}
	l.progress("an ingress gateway starts in every region")
	if err := l.startGateway(ctx, envoy); err != nil {
		for _, s := range sites() {
			l.expectServing(s.gatewayProcess(), false)
		}
		l.gatewayProblem = fmt.Sprintf("\nThe ingress gateway did not start; it requires Envoy 1.40 or later: %v\n", err)
		return
	}
	failURLs := lists.Map(l.endpointsIn("us-west", "shop/checkout"), func(e *Endpoint) string { return e.FailURL })
	l.gatewayGuide = fmt.Sprintf(`
Send a request through the ingress gateway of us-west. Then fail that region's endpoints, and send another:
  curl http://%s:%s/
  curl -X POST %s
  federator get gateway shop/edge        # it is in %s
  federator top --gateway shop/edge --socket %s
`, sites()[0].gatewayIP(), gatewayPort, strings.Join(failURLs, " "), l.gatewayFile("gateway.yaml"), l.replicasIn("us-west")[0].Socket)
}

// visitGateways sends requests through the Envoys that run, until ctx ends. They give "federator top" and the web page
// percentiles and encrypted calls to show.
func (l *Lab) visitGateways(ctx context.Context) {
	var visiting sync.WaitGroup
	defer visiting.Wait()
	for _, s := range sites() {
		if !l.running(s.gatewayProcess()) {
			continue
		}
		visiting.Go(func() { l.keepCertified(ctx, s.region, gatewayIdentity, l.gatewayFile(s.region)) })
		visiting.Go(func() { l.keepCertified(ctx, s.region, accountsService, l.accountsSVID(s)) })
		visiting.Go(func() { visit(ctx, s, orderPath, 2*callPause) })
		visiting.Go(func() { visit(ctx, s, "/account", 5*callPause) })
	}
}

func visit(ctx context.Context, s site, path string, pause time.Duration) {
	client := &http.Client{Timeout: extraWait, Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for wait.For(ctx, pause) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.gatewayIP()+":"+gatewayPort+path, nil)
		if err != nil {
			return
		}
		if response, err := client.Do(request); err == nil { // Envoy counts the failures
			_, _ = io.Copy(io.Discard, response.Body)
			_ = response.Body.Close()
		}
	}
}

func (l *Lab) gatewayFile(names ...string) string {
	return filepath.Join(l.dir, "gateway", filepath.Join(names...))
}

// startGateway starts [accountsService], applies the Gateway and its route, and starts an Envoy in every region.
func (l *Lab) startGateway(ctx context.Context, envoy string) error {
	if err := l.startAccounts(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	_, port, _ := strings.Cut(l.endpointsIn("us-west", "shop/checkout")[0].Address, ":")
	if err := os.MkdirAll(l.gatewayFile(), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(l.gatewayFile("gateway.yaml"), fmt.Appendf(nil, gatewayObjects, gatewayPort, port), 0o600); err != nil {
		return err
	}
	if _, err := l.Federator(ctx, "apply", "-f", l.gatewayFile("gateway.yaml"), "--socket", l.replicasIn("us-west")[0].Socket); err != nil {
		return err
	}
	var starting errgroup.Group
	for _, s := range sites() {
		starting.Go(func() error { return l.startEnvoy(ctx, s, envoy) })
	}
	return starting.Wait()
}

func (l *Lab) startEnvoy(ctx context.Context, s site, envoy string) error {
	dir := l.gatewayFile(s.region)
	socket := l.replicasIn(s.region)[0].Socket
	if _, err := l.Federator(ctx, "svid", "issue", gatewayIdentity, "--out", dir, "--socket", socket); err != nil {
		return err
	}
	args := []string{"ingress", "bootstrap", "shop/edge", "--ip", s.gatewayIP(), "--zone", "a", "--svid", dir, "--socket", socket}
	config := l.gatewayFile(s.region, "envoy.yaml")
	text, err := l.run(ctx, "federator "+strings.Join(args, " ")+" > "+config, args...)
	if err == nil {
		err = os.WriteFile(config, text, 0o600)
	}
	if err != nil {
		return err
	}
	return l.runEnvoy(ctx, s, exec.Command(envoy, append([]string{"-c", config, "--concurrency", "1"}, envoyprocess.IngressFlags()...)...))
}

// runEnvoy returns when Envoy is ready.
func (l *Lab) runEnvoy(ctx context.Context, s site, cmd *exec.Cmd) error {
	if err := l.recordCommand("%s &", strings.Join(cmd.Args, " ")); err != nil {
		return err
	}
	log := l.gatewayFile(s.region, "envoy.log")
	p, err := l.startProcess(s.gatewayProcess(), log, cmd)
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.processes[s.gatewayProcess()] = p
	l.mu.Unlock()
	client := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	return l.await(ctx, "Envoy to be ready", func() error {
		if !p.Running() {
			return fmt.Errorf("%w: %s", errEnded, child.Tail(log, 3))
		}
		return expectOK(client, fmt.Sprintf("%s:%d", s.gatewayIP(), ingress.StatusPort), ingress.ReadyPath)
	})
}
