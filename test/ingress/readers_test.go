//go:build e2e

package ingress

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// The readers are four real servers behind one address. Each gets the very bytes that the gateway has sent, and says
// how it reads them.

// reading is what one server makes of a request. Path is in bytes, because it need not be UTF-8.
type reading struct {
	Server, Host, Action, User, Client string
	Path                               []byte
}

// delivery is a request that has reached the readers. A server that refuses it has no reading.
type delivery struct {
	Header   http.Header
	Readings []reading
}

// deliveryHeader has a delivery as JSON. A response to HEAD has no body.
const deliveryHeader = "X-Delivery"

// launch runs a server until the test ends or stops it, and returns when it accepts connections.
func launch(t *testing.T, f *fleet.Fleet, address string, command ...string) (stop func()) {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	must.OK(t, f.Start(cmd))
	stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	t.Cleanup(stop)
	await.Until(t, patience, command[0], func() error {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			err = conn.Close()
		}
		return err
	})
	return stop
}

// startReaders returns the IP address at whose port 8080 they are.
func startReaders(t *testing.T, f *fleet.Fleet) string {
	ip := f.Address()
	servers := map[string]string{"nginx": ip + ":8081", "Go": ip + ":8082", "Python": ip + ":8083", "Node": ip + ":8084"}
	config, err := os.ReadFile("testdata/readers/nginx.conf")
	must.OK(t, err)
	file := f.Write("nginx.conf", strings.ReplaceAll(string(config), "ADDRESS", servers["nginx"]))
	launch(t, f, servers["nginx"], "nginx", "-e", "stderr", "-p", f.Dir, "-c", file)
	launch(t, f, servers["Python"], "python3", "testdata/readers/reader.py", ip, "8083")
	launch(t, f, servers["Node"], "node", "testdata/readers/reader.js", ip, "8084")
	serveAt(t, servers["Go"], readInGo)

	front, err := net.Listen("tcp", ip+":8080")
	must.OK(t, err)
	t.Cleanup(func() { _ = front.Close() })
	go func() {
		for {
			conn, err := front.Accept()
			if err != nil {
				return
			}
			go deliver(conn, servers)
		}
	}()
	return ip
}

func serveAt(t *testing.T, address string, handler http.HandlerFunc) {
	l, err := net.Listen("tcp", address)
	must.OK(t, err)
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
}

func readInGo(w http.ResponseWriter, r *http.Request) {
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = r.Host
	}
	w.Header().Set("X-Host", strings.ToLower(host))
	w.Header().Set("X-Path", r.URL.Path)
	w.Header().Set("X-Action", r.URL.Query().Get("action"))
	w.Header().Set("X-User", r.Header.Get("X-Verified-User"))
	w.Header().Set("X-Client", r.Header.Get("X-Forwarded-For"))
}

// deliver passes the requests of a connection, which have no bodies, to all servers.
func deliver(conn net.Conn, servers map[string]string) {
	defer conn.Close()
	var head string
	d := delivery{Header: http.Header{}}
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		head += lines.Text() + "\r\n"
		if name, value, isHeader := strings.Cut(lines.Text(), ": "); isHeader {
			d.Header.Add(name, value)
		}
		if lines.Text() != "" {
			continue
		}
		for server, address := range servers {
			if response, err := exchange(new(net.Dialer), address, head); err == nil && response.StatusCode == http.StatusOK {
				h := response.Header
				d.Readings = append(d.Readings, reading{
					Server: server, Host: h.Get("X-Host"), Path: []byte(h.Get("X-Path")),
					Action: h.Get("X-Action"), User: h.Get("X-User"), Client: h.Get("X-Client"),
				})
			}
		}
		encoded, _ := json.Marshal(d)
		_, _ = fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n%s: %s\r\n\r\n", deliveryHeader, encoded)
		head = ""
		d = delivery{Header: http.Header{}}
	}
}

// from connects from a loopback address.
func from(ip string) *net.Dialer { return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}} }

// exchange sends some bytes on a new connection, and returns the head of the response.
func exchange(dialer *net.Dialer, address, request string) (*http.Response, error) {
	conn, err := dialer.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	if _, err := io.WriteString(conn, request); err != nil {
		return nil, err
	}
	return http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodHead})
}

// deliveryOf returns the status of a request, which is zero if the connection was closed. The delivery is nil unless the
// request has reached the readers.
func deliveryOf(dialer *net.Dialer, address, request string) (status int, d *delivery) {
	response, err := exchange(dialer, address, request)
	if err != nil {
		return 0, nil
	}
	_ = json.Unmarshal([]byte(response.Header.Get(deliveryHeader)), &d) // Envoy's own answers have none
	return response.StatusCode, d
}
