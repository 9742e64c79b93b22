//go:build e2e && linux

package resolvers

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { world.Main(m, goLookups) }

// goLookups is testdata/lookup.c with Go's own resolver.
var goLookups = world.Role{Name: "lookups", Run: func([]string) error {
	resolver := &net.Resolver{PreferGo: true}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		id, name, _ := strings.Cut(lines.Text(), " ")
		go func() {
			addresses, _ := resolver.LookupHost(context.Background(), name)
			fmt.Println(id, strings.Join(addresses, " "))
		}()
	}
	return lines.Err()
}}

// libraries returns the command line of a program that resolves names, for each library.
func libraries(w *world.World) map[string][]string {
	programs := map[string][]string{"Go": world.Self(goLookups)}
	for library, compiler := range map[string]string{"glibc": "gcc", "musl": "musl-gcc"} {
		program := w.Path(library)
		if out, err := exec.Command(compiler, "-pthread", "-o", program, "testdata/lookup.c").CombinedOutput(); err != nil {
			w.Fatalf("%s, of the Debian packages gcc and musl-tools: %v\n%s", compiler, err, out)
		}
		programs[library] = []string{program}
	}
	return programs
}

// javaByDefault keeps each answer for 30 s.
const javaByDefault = "Java"

// runtimes are like [libraries], for the runtimes that use glibc in their own ways.
func runtimes() map[string][]string {
	source := func(name string) string { return must.Get(filepath.Abs("testdata/" + name)) }
	return map[string][]string{
		"Python":                 {"python3", source("lookup.py")},
		"Node.js":                {"node", source("lookup.js")},
		javaByDefault:            {"java", source("Lookup.java")},
		"Java with a TTL of 1 s": {"java", "-Dsun.net.inetaddr.ttl=1", source("Lookup.java")},
	}
}

// library is a running program that resolves names on a machine.
type library struct {
	input   io.Writer
	lastID  atomic.Int64
	waiting sync.Map // a channel for the addresses, by ID
}

func startLibrary(w *world.World, m *world.Machine, args []string) *library {
	cmd := m.Command(args...)
	l := &library{input: must.Get(cmd.StdinPipe())}
	lines := bufio.NewScanner(must.Get(cmd.StdoutPipe()))
	w.Must(m.Start(cmd))
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines.Scan() {
			fields := strings.Fields(lines.Text())
			if answer, ok := l.waiting.LoadAndDelete(fields[0]); ok {
				answer.(chan []string) <- fields[1:]
			}
		}
	})
	w.Cleanup(func() {
		_ = cmd.Process.Kill()
		reading.Wait()
		_ = cmd.Wait()
	})
	return l
}

var errLookup = errors.New("the lookup failed")

func (l *library) lookUp(ctx context.Context, name string) ([]string, error) {
	id := strconv.FormatInt(l.lastID.Add(1), 10)
	answer := make(chan []string, 1)
	l.waiting.Store(id, answer)
	if _, err := fmt.Fprintln(l.input, id, name); err != nil {
		return nil, err
	}
	select {
	case addresses := <-answer:
		if len(addresses) == 0 {
			return nil, fmt.Errorf("%s: %w", name, errLookup)
		}
		return addresses, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%s: %w: %w", name, errLookup, ctx.Err())
	}
}

// resolve returns a call that only looks a name up.
func (l *library) resolve(name string) load.Call {
	return func(ctx context.Context) (string, error) {
		addresses, err := l.lookUp(ctx, name)
		return strings.Join(addresses, " "), err
	}
}

// get returns a call that tries the addresses of a name in turn, as most programs do.
func (l *library) get(m *world.Machine, name string) load.Call {
	return func(ctx context.Context) (answer string, err error) {
		addresses, err := l.lookUp(ctx, name)
		for _, address := range addresses {
			if answer, err = m.Get("http://" + address + ":8080").Within(connectTimeout)(ctx); err == nil {
				break
			}
		}
		return answer, err
	}
}
