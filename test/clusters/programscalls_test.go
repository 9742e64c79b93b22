//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/must"
)

// program is a server and its own client.
type program struct {
	service string
	// port is that of the server's pod.
	port int
	// command sends $1 to the server, which returns it. rejection matches its error if the server refuses the caller.
	// A strict port answers plaintext with a TLS alert, or closes the connection.
	command, rejection string
}

var (
	webProgram = program{
		service:   "web",
		port:      8080,
		command:   `curl -sS --fail --max-time 30 http://web.shop/$1`,
		rejection: `reset by peer|Empty reply|error: (403|503)`,
	}
	postgresProgram = program{
		service: "postgres",
		port:    5432,
		command: `PGPASSWORD=secret /usr/lib/postgresql/*/bin/psql -h postgres.shop -U user -d postgres -At ` +
			`-c "create temporary table t (v text)" -c "insert into t values ('$1')" -c "select v from t"`,
		rejection: `invalid response to SSL negotiation|closed the connection|reset by peer`,
	}
	redisProgram = program{
		service:   "redis",
		port:      6379,
		command:   `redis-cli -e -h redis.shop set key $1 && redis-cli -e -h redis.shop get key`,
		rejection: `Protocol error|closed the connection|reset by peer`,
	}
	programs = []program{webProgram, postgresProgram, redisProgram}
)

// call runs a client in a pod once.
func (a *application) call(ctx context.Context, from space, pod string, p program, text string) error {
	out, err := a.execIn(ctx, from.namespace, pod, "tools", "/bin/sh", "-c", p.command, "sh", text)
	if err == nil && !strings.Contains(out, text) {
		err = fmt.Errorf("%s answered %q to %q", p.service, out, text)
	}
	return err
}

// expectOnTheWire runs each client in the pod tools while tcpdump watches the node. It expects packets from that pod to
// each server, and that the text which the clients send is readable in them, or nowhere.
func (a *application) expectOnTheWire(name string, readable bool) {
	a.Helper()
	tools := a.pod("tools")
	if readable { // nothing has waited for kube-proxy and DNS yet
		for _, p := range programs {
			eventually(a.T, time.Minute, p.service, func(ctx context.Context) error { return a.call(ctx, a.space, tools.Name, p, "first") })
		}
	}
	a.legacy.apply(`{apiVersion: v1, kind: Pod, metadata: {name: %s}, spec: {hostNetwork: true, terminationGracePeriodSeconds: 0, `+
		`containers: [{name: tcpdump, image: %q, command: [/usr/bin/tcpdump, -Z, root, -i, any, -l, -n, -A, -B, "16384", host, %q]}]}}`,
		name, debianImage, tools.Status.PodIP)
	defer a.kubectl("-n", a.legacy.namespace, "delete", "pod", name, "--wait=false")
	var capture string
	awaitCapture := func(text string, before func(context.Context)) {
		a.expectSoon("tcpdump to print "+text, func(ctx context.Context) (err error) {
			before(ctx)
			capture, err = a.containerLog(ctx, a.legacy.namespace, name, "", 100_000)
			if err == nil && !strings.Contains(capture, text) {
				err = fmt.Errorf("it has printed %.300q", capture)
			}
			return err
		})
	}
	awaitCapture("listening on", func(context.Context) {})
	for _, p := range programs {
		a.expect(a.call(a.Context(), a.space, tools.Name, p, "confidential-"+p.service))
	}
	// This packet follows those of the clients. Nothing needs to receive it.
	awaitCapture("end-of-capture", func(ctx context.Context) {
		if conn, err := new(net.Dialer).DialContext(ctx, "udp", net.JoinHostPort(tools.Status.PodIP, "9")); err == nil {
			_, _ = io.WriteString(conn, "end-of-capture")
			_ = conn.Close()
		}
	})
	for _, p := range programs {
		payload := regexp.MustCompile(fmt.Sprintf(`%s\.\d+ > \S+\.%d: .* length [1-9]`, regexp.QuoteMeta(tools.Status.PodIP), p.port))
		packets := len(payload.FindAllString(capture, -1))
		found := strings.Contains(capture, "confidential-"+p.service)
		a.Logf("%s: %d packets with data to %s; the text is readable: %t", name, packets, p.service, found)
		if packets == 0 || found != readable {
			a.Errorf("%s: expected packets to %s, and that the text is readable: %t", name, p.service, readable)
		}
	}
}

// steadyLoad sends requests to the node port of front, which passes them to web. Half of them use new connections throughout.
type steadyLoad struct {
	*application
	mu       sync.Mutex
	answered int
	failures []string
}

func (a *application) startLoad() *steadyLoad {
	front, err := a.Core.CoreV1().Services(a.namespace).Get(a.Context(), "front", metav1.GetOptions{})
	must.OK(a.T, err)
	address := net.JoinHostPort(a.pod("front").Status.HostIP, fmt.Sprint(front.Spec.Ports[0].NodePort))
	l := &steadyLoad{application: a}
	var senders sync.WaitGroup
	a.Cleanup(senders.Wait)
	for _, path := range []string{"/fresh", "/pooled"} {
		transport := &http.Transport{DisableKeepAlives: path == "/fresh"}
		client := &http.Client{Transport: transport, Timeout: 30 * time.Second}
		senders.Go(func() {
			defer transport.CloseIdleConnections()
			for ctx := a.Context(); wait.For(ctx, 50*time.Millisecond); {
				l.note(path, requestThroughFront(ctx, client, address, path))
			}
		})
	}
	return l
}

func requestThroughFront(ctx context.Context, client *http.Client, address, path string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(response.Body)
	if err == nil && string(body) != "web "+path+"\n" {
		err = fmt.Errorf("%s: %.200q", response.Status, body)
	}
	return errors.Join(err, response.Body.Close())
}

func (l *steadyLoad) note(path string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.answered++
	if err != nil {
		l.failures = append(l.failures, fmt.Sprintf("%s %s: %v", time.Now().Format("15:04:05.000"), path, err))
	}
}

func (l *steadyLoad) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.answered
}

// during expects that no request has failed since the previous change, until 100 requests after this one.
func (l *steadyLoad) during(what string, change func()) {
	l.Helper()
	began, before := time.Now(), l.count()
	change()
	enough := l.count() + 100
	eventually(l.T, 5*time.Minute, "more requests", func(context.Context) error {
		if n := l.count(); n < enough {
			return fmt.Errorf("%d are missing", enough-n)
		}
		return nil
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Logf("%s: %d of %d requests failed in %s", what, len(l.failures), l.answered-before, time.Since(began).Round(time.Second))
	if len(l.failures) > 0 {
		l.Errorf("%s, from %s:\n%s", what, began.Format(time.TimeOnly), strings.Join(l.failures[:min(len(l.failures), 10)], "\n"))
	}
	l.failures = nil
}
