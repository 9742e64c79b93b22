//go:build e2e

package mesh

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/manual"
)

// Each program runs on a machine of its own, so that every socket of that network namespace is the program's.
func TestProgramsOpenAndWriteWhatTheSecurityPageLists(t *testing.T) {
	s := newSite(t, west)
	table := exposureTable(t)
	socket := s.Replica("west").Sock
	start := func(name string) *exposed {
		e := &exposed{Machine: s.Machine("west", name), s: s, dirs: map[string]string{}}
		e.dir("CURRENT")
		return e
	}
	programs := map[string]*exposed{}

	agent := start("agent")
	data := agent.newDir("DATA")
	agent.run("init", "--data-dir", data, "--trust-domain", "other.example", "--region", "r", "--cluster", "c",
		"--peer-address", agent.Address()+":7443", "--dns-address", agent.Address()+":8600")
	agent.launch("agent", "--data-dir", data)
	programs["agent"] = agent

	commands := start("commands")
	commands.run("recovery-key", "recovery.key")
	commands.run("backup", "region.backup", "--socket", socket)
	commands.run("operator", "create", "ann", "--role", "viewer", "--socket", socket)
	commands.launch("ui", "--socket", socket)
	programs["commands"] = commands

	issue := start("issue")
	issue.launch("svid", "issue", "shop/web", "--renew", "--out", issue.newDir("SVID"), "--socket", socket)
	programs["svid issue"] = issue

	serve := start("serve")
	token := serve.AsCaller("shop/api")
	serve.launch("svid", "serve", "--join", token.Token, "--state", serve.newDir("STATE"), "--listen", serve.dir("RUN")+"/workload.sock")
	programs["svid serve"] = serve

	meshed := start("meshed")
	meshed.dirs["SLOT"] = "" // see [exposed.slot]
	meshed.launch("run", "--mesh", "--join", meshed.As("shop/store").Token, "--state", meshed.newDir("STATE"),
		"--service", "shop/store", "--port", "8080", "--", "sleep", "600")
	programs["run --mesh"] = meshed

	s.Apply(`{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge, namespace: shop},
  spec: {gatewayClassName: federator, listeners: [{name: http, port: 80, protocol: HTTP}]}}`)
	for program, c := range map[string]struct{ identity, arguments string }{
		"xds bootstrap --envoy": {"shop/web", ""},
		"gateway bootstrap":     {world.GatewayIdentity, "--ip IP"},
		"egress bootstrap":      {"shop/exit", "--ip IP --service shop/exit"},
		"ingress bootstrap":     {"shop/edge-gateway", "--ip IP shop/edge"},
	} {
		e := start(strings.Fields(program)[0])
		args := strings.Fields(program + " " + strings.ReplaceAll(c.arguments, "IP", e.Address()))
		bootstrap := s.Admin("west", append(args, "--svid", e.SVID(c.identity), "--sds-dir", e.newDir("SDS"))...)
		e.start(envoy.Command(t, s.File("envoy.yaml", bootstrap)).Args...)
		programs[program] = e
	}

	for program := range table {
		if programs[program] == nil {
			t.Errorf("the table has the program %q, which this test does not start", program)
		}
	}
	for program, e := range programs {
		s.Parallel(program, func(w *world.World) {
			w.Await("the table to describe "+program, func() error { return compareExposure(table[program], e.observe()) })
		})
	}
}

// exposure is a port, a socket, a file or a directory. A directory's name ends with a slash. A port has no mode.
type exposure struct{ name, mode string }

// exposureTable returns the patterns of the manual's table, by program.
func exposureTable(t *testing.T) map[string][]exposure {
	table := map[string][]exposure{}
	code := regexp.MustCompile("`([^`]+)`")
	program := ""
	for line := range strings.Lines(manual.Section(t, "../../docs/reference/security.md", "### With default settings")) {
		cells := strings.Split(line, "|")
		if len(cells) != 7 || !code.MatchString(cells[2]) {
			continue
		}
		if named := strings.Trim(cells[1], " `"); named != "" {
			program = named
		}
		for _, name := range code.FindAllStringSubmatch(cells[2], -1) {
			table[program] = append(table[program], exposure{name[1], strings.TrimSpace(cells[3])})
		}
	}
	return table
}

// compareExposure requires a pattern for all that was found, and the reverse.
func compareExposure(listed, found []exposure) error {
	matches := func(pattern, e exposure) bool {
		ok, _ := path.Match(pattern.name, e.name)
		return ok && pattern.mode == e.mode && strings.HasSuffix(pattern.name, "/") == strings.HasSuffix(e.name, "/")
	}
	var errs []error
	for _, e := range found {
		if !slices.ContainsFunc(listed, func(pattern exposure) bool { return matches(pattern, e) }) {
			errs = append(errs, fmt.Errorf("not in the table: %s %s", e.name, e.mode))
		}
	}
	for _, pattern := range listed {
		if !slices.ContainsFunc(found, func(e exposure) bool { return matches(pattern, e) }) {
			errs = append(errs, fmt.Errorf("only in the table: %s %s", pattern.name, pattern.mode))
		}
	}
	return errors.Join(errs...)
}

// exposed is a machine with one running program.
type exposed struct {
	*world.Machine
	s       *site
	process *world.Process
	// dirs has the directories that the program may write to, by their names in the table.
	dirs map[string]string
}

// newDir returns a path at which the program creates a directory.
func (e *exposed) newDir(name string) string {
	e.dirs[name] = e.s.Path("dir")
	return e.dirs[name]
}

// dir creates a directory, whose own mode is then not the program's choice.
func (e *exposed) dir(name string) string {
	e.s.Must(os.Mkdir(e.newDir(name), fs.ModeSticky|0o700))
	return e.dirs[name]
}

// commandLine runs a program without a umask, so that the modes are its own, and with its usual directories in CURRENT.
func (e *exposed) commandLine(args ...string) []string {
	return append([]string{"sh", "-c", `cd "$0" && umask 0 && HOME=$0 TMPDIR=$0 exec "$@"`, e.dirs["CURRENT"]}, args...)
}

func (e *exposed) run(args ...string) {
	e.Exec(e.commandLine(append([]string{e.s.Binary()}, args...)...)...).OK(e.s)
}

func (e *exposed) launch(args ...string) { e.start(append([]string{e.s.Binary()}, args...)...) }

func (e *exposed) start(args ...string) {
	e.process = e.Launch("program", e.Command(e.commandLine(args...)...))
}

// slot returns the directory of a sidecar, which has its bootstrap.
func (e *exposed) slot() string {
	arguments, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", e.process.SidecarPID()))
	for argument := range strings.SplitSeq(string(arguments), "\x00") {
		if strings.HasSuffix(argument, ".json") {
			return fmt.Sprintf("/proc/%d/root%s", e.process.PID(), path.Dir(argument))
		}
	}
	return ""
}

func (e *exposed) observe() (found []exposure) {
	if _, hasSidecar := e.dirs["SLOT"]; hasSidecar {
		e.dirs["SLOT"] = e.slot()
	}
	var sockets []string
	for name, dir := range e.dirs {
		_ = filepath.WalkDir(dir, func(file string, _ fs.DirEntry, _ error) error { // a file may vanish meanwhile
			info, err := os.Lstat(file)
			if err != nil || info.Mode()&(fs.ModeSymlink|fs.ModeSticky) != 0 {
				return nil
			}
			shown := strings.ReplaceAll(name+strings.TrimPrefix(file, dir), e.Address(), "IP")
			if info.IsDir() {
				shown += "/"
			}
			if info.Mode()&fs.ModeSocket != 0 {
				sockets = append(sockets, path.Base(file))
			}
			found = append(found, exposure{shown, fmt.Sprintf("%04o", info.Mode().Perm())})
			return nil
		})
	}
	for _, fields := range e.netTable("unix") {
		const listening = "00010000"
		if len(fields) > 7 && fields[3] == listening && !slices.Contains(sockets, path.Base(fields[7])) {
			found = append(found, exposure{name: fields[7]})
		}
	}
	const listening, unconnected = "0A", "07"
	for table, state := range map[string]string{"tcp": listening, "tcp6": listening, "udp": unconnected, "udp6": unconnected} {
		for _, fields := range e.netTable(table) {
			if fields[3] == state {
				found = append(found, exposure{name: e.address(fields[1]) + "/" + table[:3]})
			}
		}
	}
	return found
}

func (e *exposed) netTable(name string) (rows [][]string) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", e.process.PID(), name)) // without the process, the table's rows are missed
	for line := range strings.Lines(string(text)) {
		rows = append(rows, strings.Fields(line))
	}
	return rows
}

// address translates one of /proc/net, whose words are little-endian.
func (e *exposed) address(text string) string {
	ip, port, _ := strings.Cut(text, ":")
	raw, _ := hex.DecodeString(ip)
	for word := range slices.Chunk(raw, 4) {
		slices.Reverse(word)
	}
	number, _ := strconv.ParseUint(port, 16, 16)
	switch a, _ := netip.AddrFromSlice(raw); {
	case a.IsUnspecified():
		return fmt.Sprint(":", number)
	case a.IsLoopback():
		return fmt.Sprint("localhost:", number)
	}
	return fmt.Sprint("IP:", number)
}
