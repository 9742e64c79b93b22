//go:build e2e

package machines

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/must"
)

// keepCalling calls a machine until the test ends, on one connection or on a new one each time.
func (w site) keepCalling(m *machine, isKept bool) {
	transport := &http.Transport{DisableKeepAlives: !isKept}
	var calling sync.WaitGroup
	w.Cleanup(calling.Wait)
	calling.Go(func() {
		defer transport.CloseIdleConnections()
		for client := (&http.Client{Transport: transport, Timeout: patience}); wait.For(w.Context(), 200*time.Millisecond); {
			if response, err := client.Get("http://" + m.ip + ":8080/"); err == nil {
				_, _ = io.Copy(io.Discard, response.Body)
				_ = response.Body.Close()
			}
		}
	})
}

func staysTheLastResort(w site, group string) {
	const service = "shop/last"
	patient := w.startServer(group, service, "--drain", "1h")
	usual := w.startServer(group, service)
	other := w.startServer(group, service)
	w.answers(service, patient, usual, other)
	w.keepCalling(usual, false)
	patient.Signal(syscall.SIGTERM)
	usual.Signal(syscall.SIGTERM)
	w.answers(service, other)
	other.Signal(syscall.SIGTERM)
	for _, m := range []*machine{other, usual} {
		m.AwaitExit("signal: terminated")
		w.Must(m.Says("no other endpoint to move to"))
	}
	w.answers(service, patient)
	w.Must(patient.serves())
}

func waitsOnlyForNewConnections(w site, group string) {
	const service = "shop/pooled"
	kept := w.startServer(group, service)
	fresh := w.startServer(group, service)
	other := w.startServer(group, service)
	w.answers(service, kept, fresh, other)
	w.keepCalling(kept, true)
	w.keepCalling(fresh, false)
	kept.Signal(syscall.SIGTERM)
	fresh.Signal(syscall.SIGTERM)
	kept.AwaitExit("signal: terminated")
	time.Sleep(time.Second) // the other would have ended with it
	w.Must(fresh.serves())
	if kept.Says("stopping although") == nil {
		w.Error("a kept connection has prolonged the drain to its limit")
	}
}

// nginx's image declares SIGQUIT as its stop signal, and Docker kills a container 10 s after that.
func fitsAContainersStop(w site, group string) {
	const service = "shop/contained"
	other := w.startServer(group, service)
	ip := w.Address()
	config := fmt.Sprintf(`daemon off; master_process off; pid %s; events {} http { access_log off; server { listen %s:8080; return 200; } }`,
		w.Path("pid"), ip)
	run := w.command("run", group, "--service", service, "--port", "http=8080,grpc=9000", "--ip", ip, "--",
		"nginx", "-e", "stderr", "-c", w.File("nginx.conf", config))
	m := w.start(ip, w.inContainer(run))
	w.answers(service, m, other)
	w.keepCalling(m, false)
	children := must.Get(os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", m.PID())))
	began := time.Now()
	w.Must(syscall.Kill(must.Get(strconv.Atoi(strings.TrimSpace(string(children)))), syscall.SIGQUIT))
	m.AwaitExit("exit status 0")
	if took := time.Since(began); took < 5*time.Second || took > 10*time.Second {
		w.Errorf("expected a drain, and an exit within 10 s, found an exit after %s", took)
	}
}

// inContainer makes a command the first process of a PID namespace.
func (w site) inContainer(inner *exec.Cmd) *exec.Cmd {
	unshare := []string{"--user", "--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if out, err := exec.Command("unshare", append(unshare, "true")...).CombinedOutput(); err != nil {
		w.Skipf("no PID namespace here: %v %s", err, out)
	}
	cmd := exec.Command("unshare", append(unshare, inner.Args...)...)
	cmd.Env = inner.Env
	return cmd
}

// The client's request is never answered, like a line for Graphite, so only the deadline can close its connection.
func closesAllAfterTheDeadline(w site, group string) {
	for name, command := range map[string]string{
		"evacuated":  "evacuate west/a --for 10m",
		"drilled":    "drill start --evacuate west/a --ramp 1s --hold 10m --force",
		"maintained": "maintenance start IP --reason test",
	} {
		w.run(name, func(w site) {
			service := "shop/" + name
			leaving := w.startServer(group, service, "--zone", "a")
			w.answers(service, leaving)
			w.startServer(group, service, "--zone", "b").AwaitOutput("msg=registered")
			conn := must.Get(net.Dial("tcp", leaving.ip+":8080"))
			defer conn.Close()
			must.Get(io.WriteString(conn, "POST /"))
			w.Must(conn.SetDeadline(time.Now().Add(patience)))
			args := strings.Fields(strings.Replace(command, "IP", leaving.ip, 1) + " --close-all-after 5s --service " + service)
			began := time.Now()
			w.Admin("west", args...)
			if _, err := io.ReadAll(conn); os.IsTimeout(err) || time.Since(began) < 5*time.Second {
				w.Errorf("expected the connection to end after 5 s, found %v after %s", err, time.Since(began))
			}
		})
	}
}
