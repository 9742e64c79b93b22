//go:build e2e

package machines

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/test/internal/world"
)

// loggingServerRole answers with its region. It prints the time and the client of each request, except for checks and tests.
var loggingServerRole = world.Role{Name: "logging-server", Run: func(args []string) error {
	answer := func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			client, _, _ := net.SplitHostPort(r.RemoteAddr)
			fmt.Println(time.Now().UnixMilli(), client)
		}
		_, _ = io.WriteString(w, args[0])
	}
	return (&http.Server{Addr: ":8080", Handler: http.HandlerFunc(answer), ReadHeaderTimeout: patience}).ListenAndServe()
}}

// callerRole posts to a URL ten times a second, and prints the time and the answer of each call. With the argument "close", it closes
// each connection itself, so that no TIME_WAIT remains at the server. With "wait", it has no timeout, like Go's default client.
var callerRole = world.Role{Name: "caller", Run: func(args []string) error {
	client := &http.Client{Timeout: 2 * time.Second}
	if slices.Contains(args, "wait") {
		client.Timeout = 0
	}
	for ; ; time.Sleep(100 * time.Millisecond) {
		began, answer := time.Now(), []byte("failed")
		if response, err := client.Post(args[0], "text/plain", strings.NewReader("order")); err == nil {
			if body, err := io.ReadAll(response.Body); err == nil && response.StatusCode == http.StatusOK {
				answer = body
			}
			_ = response.Body.Close()
		}
		fmt.Printf("%d %s\n", began.UnixMilli(), answer)
		if slices.Contains(args, "close") {
			client.CloseIdleConnections()
		}
	}
}}
