package check

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/definition"
	"github.com/federator/federator/test/support/must"
)

func expect(t *testing.T, what string, err error, failure string) {
	t.Helper()
	if (err == nil) != (failure == "") || err != nil && !strings.Contains(err.Error(), failure) {
		t.Errorf("%s: expected the failure %q, found %v", what, failure, err)
	}
}

func TestEachKindOfCheckPassesAndFails(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/up", func(http.ResponseWriter, *http.Request) {})
	web := httptest.NewServer(mux)
	defer web.Close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()
	ports := []string{fmt.Sprint("http=", web.Listener.Addr().(*net.TCPAddr).Port), fmt.Sprint("grpc=", listener.Addr().(*net.TCPAddr).Port)}

	for _, tt := range []struct{ check, timeout, failure string }{
		{"http:/up", "1m", ""},
		{"http:/down", "1m", "found 404"},
		{"tcp", "1m", ""},
		{"tcp:1", "1m", "refused"},
		{"grpc:grpc", "1m", ""},
		{"grpc:grpc/other", "1m", "unknown service"},
		{`command:test "$GIVEN" = yes`, "1m", ""},
		{"command:sleep 600 & exit 0", "1m", ""},
		{"command:echo disk is full >&2; exit 1", "1m", "exit status 1: disk is full"},
		{"command:kill -9 $$", "1m", "killed"},
		{"command:sleep 600 | cat", "20ms", "did not finish in 20ms"},
	} {
		flags := definition.Flags{Service: "a/b", Ports: ports, Checks: []string{tt.check}, Interval: "1m", Timeout: tt.timeout}
		s, err := flags.Parse(definition.Options{})
		must.OK(t, err)
		e := Environment{Env: []string{"GIVEN=yes", "PATH=" + os.Getenv("PATH")}}
		expect(t, tt.check, e.New(s.Checks[0], netip.MustParseAddr("127.0.0.1")).Once(t.Context()), tt.failure)
	}
}

func TestATTLCountsFromTheLastRenewal(t *testing.T) {
	path, start := filepath.Join(t.TempDir(), "alive"), time.Now()
	touch := func(content string, at time.Duration) {
		must.OK(t, os.WriteFile(path, []byte(content), 0o600))
		must.OK(t, os.Chtimes(path, start.Add(at), start.Add(at)))
	}
	c := &ttl{path: path, ttl: time.Minute}
	expect(t, "without a file", c.check(start), "does not exist")
	touch("", -time.Hour) // by a clock that is wrong
	expect(t, "after a renewal", c.check(start), "")
	expect(t, "within the TTL", c.check(start.Add(time.Minute)), "")
	expect(t, "after the TTL", c.check(start.Add(61*time.Second)), "has not touched")
	touch("FAIL: no database\r\n", 0)
	expect(t, "after a failure", c.check(start.Add(62*time.Second)), "no database")

	touch("ok", -50*time.Second)
	restarted := &ttl{path: path, ttl: time.Minute}
	expect(t, "after a restart of the check", restarted.check(start), "")
	expect(t, "when that renewal is old", restarted.check(start.Add(11*time.Second)), "has not touched")
	expect(t, "after a restart of the program", (&ttl{path: path, ttl: time.Minute, since: start}).check(start), "has not touched")
}

func TestAnEndpointIsHealthyWhileAllItsChecksPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		failing := func(name string, from, until time.Duration) Check {
			timing := catalog.Check{Interval: 2 * time.Second, HealthyThreshold: 2, UnhealthyThreshold: 2}
			return Check{Name: name, Timing: timing, Eager: true, Once: func(context.Context) error {
				if now := time.Since(start); now >= from && now < until {
					return errors.New("down")
				}
				return nil
			}}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var got []string
		checks := []Check{
			failing("slow", 0, 700*time.Millisecond),
			failing("blip", 10*time.Second, 11*time.Second),
			failing("outage", 20*time.Second, 30*time.Second),
		}
		Run(ctx, checks, func(r Result) { got = append(got, fmt.Sprint(time.Since(start), " ", r.Health, " ", r.Reason)) })
		want := []string{"0s unhealthy slow: down", "750ms healthy ", "22s unhealthy outage: down", "32s healthy "}
		if !slices.Equal(got, want) {
			t.Errorf("expected %q, found %q", want, got)
		}
	})
}

func TestAFailingCheckReportsNewReasonsLessAndLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		timing := catalog.Check{Interval: time.Second, HealthyThreshold: 2, UnhealthyThreshold: 2}
		c := Check{Name: "http", Timing: timing, Once: func(context.Context) error {
			switch now := time.Since(start); {
			case now < 3*time.Second:
				return errors.New("refused")
			case now < 10*time.Second:
				return errors.New("404")
			default:
				return fmt.Errorf("busy at %v", now)
			}
		}}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		var got []string
		Run(ctx, []Check{c}, func(r Result) { got = append(got, r.Reason) })
		want := []string{"http: refused", "http: 404", "http: busy at 10s", "http: busy at 14s", "http: busy at 22s"}
		if !slices.Equal(got, want) {
			t.Errorf("expected %q, found %q", want, got)
		}
	})
}

func TestACommandIsNamedByItsProgramOnly(t *testing.T) {
	for line, want := range map[string]string{
		"pg_isready -U secret":           "command pg_isready",
		"PGPASSWORD='a secret' psql -c1": "command /bin/sh",
	} {
		s, err := definition.Flags{Service: "a/b", Ports: []string{"80"}, Checks: []string{"command:" + line}}.Parse(definition.Options{})
		must.OK(t, err)
		if got := s.Checks[0].String(); got != want {
			t.Errorf("%s: expected %q, found %q", line, want, got)
		}
	}
}

func TestARefusalPausesUntilItIsConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		timing := catalog.Check{Interval: 2 * time.Second, HealthyThreshold: 2, UnhealthyThreshold: 2}
		c := Check{Name: "tcp", Timing: timing, Once: func(context.Context) error {
			if now := time.Since(start); now == 2*time.Second || now >= 4*time.Second {
				return syscall.ECONNREFUSED
			}
			return nil
		}}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		var got []string
		Run(ctx, []Check{c}, func(r Result) { got = append(got, fmt.Sprint(time.Since(start), " ", r.Health, " ", r.Refused)) })
		want := []string{"0s healthy false", "2s degraded true", "2.25s healthy false", "4.25s degraded true", "6.25s unhealthy true"}
		if !slices.Equal(got, want) {
			t.Errorf("expected %q, found %q", want, got)
		}
	})
}
