//go:build e2e

package performance

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// size is that of a federation of two regions. Each service has five endpoints in each region.
type size struct {
	name                       string
	services, objects, deleted int
}

// BenchmarkCommands times the reading commands, the commands that change or save objects, and the first answer of each view of
// the web page. Beside the time it reports the CPU time of the replica and of the command, which vary less, and the size of the output.
//
//	go test -tags e2e -run '^$' -bench 'Commands/middle' -benchtime 5x ./test/performance
func BenchmarkCommands(b *testing.B) {
	sizes := []size{
		{name: "small", services: 50, objects: 50},
		{name: "middle", services: 5_000, objects: 5_000, deleted: 2_000},
		{name: "large", services: 50_000, objects: 39_000, deleted: 20_000}, // the limit is 40,000 objects
	}
	if testing.Short() {
		sizes = sizes[:1]
	}
	for _, s := range sizes {
		b.Run(s.name, func(b *testing.B) {
			a := startFederation(b, s)
			a.runDrillAndRollout(b)
			a.AwaitIdle(2 * time.Second)
			for _, command := range readingCommands {
				b.Run(benchName(command), func(b *testing.B) { a.timeCommand(b, a.asking(command), func() {}) })
			}
			a.timeChanges(b)
			a.timeFiles(b)
			a.timeViews(b)
			a.timeFailovers(b)
		})
	}
}

// BenchmarkOneChange reports all the CPU time that a replica spends on one apply and the delete that undoes it, including what follows
// the commands, such as signatures and xDS. Subtract that of "nothing", which is the cost at rest for the same time.
//
//	go test -tags e2e -run '^$' -bench OneChange -benchtime 5x ./test/performance
func BenchmarkOneChange(b *testing.B) {
	const settling = 1500 * time.Millisecond // most tasks of the leader run once a second
	sizes := []int{1_000, 10_000}
	if testing.Short() {
		sizes = []int{50}
	}
	for _, n := range sizes {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			a := startFederation(b, size{services: n, objects: n})
			if !testing.Short() {
				time.Sleep(20 * time.Second) // the ramps of the second region's new endpoints would count for the first change
			}
			for _, file := range append([]changeFile{{name: "nothing"}}, a.singleChanges()...) {
				b.Run(file.name, func(b *testing.B) {
					path := a.Fleet.Write("change.yaml", file.text)
					a.timeAnswers(b, func() int {
						for _, command := range []string{"apply --force -f ", "delete -f "} {
							if file.text != "" {
								a.prepare(b, a.asking(command+path))
							}
							time.Sleep(settling)
						}
						return 0
					}, func() {})
				})
			}
		})
	}
}

type changeFile struct{ name, text string }

// singleChanges returns files with one new object each.
func (a *Agent) singleChanges() []changeFile {
	last := a.Services.Name(a.Services.Count - 1)
	access := fmt.Sprintf("{targetRefs: [{kind: Service, name: %s}], defaultDeny: true}", filepath.Base(last))
	return []changeFile{
		{"1 policy", policyOf(last)},
		{"1 route", routeOf(last)},
		{"1 access policy", requests.Document("AccessPolicy", last, access)},
		{"1 service", a.Services.Document(a.Services.Count, a.Services.Count+1)},
	}
}

// one is the service that the commands ask about. It has a policy and a route.
const one = "team-000/app-00000"

// readingCommands lacks those that ask no replica, or need an Envoy. TestEveryReadingCommandIsTimed lists them.
var readingCommands = []string{
	"version", "status", "members", "region list", "region trust list", "check", "audit", "ca status", "ca recipient", "keyring status",
	"token list", "svid token list", "svid trust", "operator list", "trust-domain list", "trust-domain bundle", "mtls list",
	"xds clients", "xds bootstrap", "dns config unbound", "ingress acme-key list",
	"top", "top --lookups", "top --connections", "failback", "evacuate", "promote", "undelete", "check --upgrade",
	"drill list", "drill status", "drill report", "drill gate list", "drill schedule list",
	"rollout list", "rollout status", "rollout report",

	"get service " + one, "endpoints " + one, "resolve " + one, "top " + one, "what-if --service " + one,
	"get policy " + one, "get httproute " + one, "get staticservice " + one, "history policy " + one,
	"history staticservice " + one, "export-rule check --cluster one-1 " + one,
	"explain team-000/caller app-00000.team-000.svc.clusterset.local:80 --machine", "explain team-000/caller 127.0.0.1:80 --machine",
	"rollout plan " + one + " --to team-000/app-00001", "drill plan --evacuate one --service " + one,

	"services", "services -o json", "services -o yaml", "get policies", "get httproutes", "get all", "get all -o json", "get all -o yaml",
	"what-if", "what-if one", "drill plan --evacuate one", "evacuate one --for 1m --dry-run",
}

// views has the topics that each view of the page asks for, with their parameters.
var views = []struct{ name, topics string }{
	{"overview", `"overview": {}, "top": {"by": ["client-region", "region"], "limit": 2000}`},
	{"services", `"services": {"limit": 50}`},
	{"service", fmt.Sprintf(`"service": {"resolve": {"service": %[1]q}}, "endpointLoad": {"service": %[1]q}, "callers": {"service": %[1]q},
		"lookups": {"service": %[1]q}, "top": {"filter": {"service": %[1]q}}, "history": {"filter": {"service": %[1]q}},
		"primaries": {}`, one)},
	{"graph", `"top": {"by": ["service", "caller"], "limit": 2000}, "breakdown": {"limit": 2000}, "problems": {"history": true},
		"health": {}`},
	{"operations", `"operations": {}`},
	{"evacuations", `"evacuations": {}`},
	{"drill", `"operations": {}, "report": {"id": "past"}`},
	{"rollout", `"operations": {"rollout": "ROLLOUT"}`},
	{"problems", `"problems": {"history": true}`},
	{"what-if", `"whatif": {}`},
	{"identity", `"ca": {}`},
	{"audit", `"audit": {"limit": 200}`},
	{"ingress", `"ingress": {}`},
	{"sidecars", `"coverage": {}`},
	{"external", `"external": {}`},
	{"maintenance", `"maintenance": {}`},
}

func benchName(command string) string {
	return strings.ReplaceAll(strings.ReplaceAll(command, one, "ONE"), "/", ":")
}

// startFederation returns a replica of the first region. Half of the objects are resolution policies, and the others are routes.
func startFederation(b *testing.B, s size) *Agent {
	f := NewFleet(b)
	f.Config = f.Write("config.yaml", "defaultCheckNetworks: []\n")
	a := &Agent{Fleet: f, Services: &Services{Count: s.services, Endpoints: 5, OnLoopback: true}}
	f.Grow(1, region, "two")
	a.Replica = f.Replicas(region)[0]
	var objects, past []string
	for i := range s.objects / 2 {
		name := a.Services.Name(i)
		objects = append(objects, policyOf(name), routeOf(name))
	}
	for i := range s.deleted {
		past = append(past, policyOf(fmt.Sprint("past/app-", i)))
	}
	for part := range slices.Chunk(past, 2000) {
		path := f.Write("past.yaml", strings.Join(part, ""))
		a.prepare(b, a.asking("apply -f "+path))
		a.prepare(b, a.asking("delete --ignore-not-found -f "+path))
	}
	for part := range slices.Chunk(objects, 2000) {
		a.prepare(b, a.asking("apply -f "+f.Write("objects.yaml", strings.Join(part, ""))))
	}
	for _, r := range []string{region, "two"} {
		for first := 0; first < s.services; first += 2500 {
			path := f.Write("services.yaml", a.Services.Document(first, min(first+2500, s.services)))
			a.prepare(b, []string{"apply", "-f", path, "--socket", f.Replicas(r)[0].Sock, "--timeout", patience.String()})
		}
		for i := range s.services {
			a.Services.Edit(i)
		}
	}
	Poll(b, "all services to arrive", func() error {
		status, err := a.Status()
		if err == nil && int(status.GetEndpoints()) != 10*s.services {
			err = fmt.Errorf("found %d endpoints", status.GetEndpoints())
		}
		return err
	})
	a.AwaitIdle(2 * time.Second)
	return a
}

// runDrillAndRollout leaves a drill of the whole region and a rollout, which have both ended.
func (a *Agent) runDrillAndRollout(b *testing.B) {
	a.prepare(b, a.asking("drill start --id past --evacuate two --force --ramp 0s --hold 5s --return 0s --objective 0 --watch-after 1s --wait"))
	service := a.Services.Name(a.Services.Count - 2)
	a.prepare(b, a.asking("rollout start "+service+" --to "+a.Services.Name(a.Services.Count-3)))
	a.prepare(b, a.asking("rollout abort "+service))
}

func policyOf(service string) string { return requests.PolicyDocument(service, "{}") }

func routeOf(service string) string {
	const spec = `{parentRefs: [{group: "", kind: Service, name: %[1]s}], rules: [{backendRefs: [{name: %[1]s}], timeouts: {request: 2s}}]}`
	document := requests.Document("HTTPRoute", service, fmt.Sprintf(spec, filepath.Base(service)))
	return strings.Replace(document, "federator.dev/v1alpha1", "gateway.networking.k8s.io/v1", 1)
}

// asking returns the arguments of a command that asks the replica.
func (a *Agent) asking(command string) []string {
	return append(strings.Fields(command), "--socket", a.Sock, "--timeout", patience.String())
}

// run runs a command for as long as it takes, and returns the size of its output and its CPU time.
func (a *Agent) run(args []string) (int, time.Duration, error) {
	var out, errOut bytes.Buffer
	cmd := a.Fleet.Command(args...)
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if err := a.Fleet.Start(cmd); err != nil {
		return 0, 0, err
	}
	err := cmd.Wait()
	// diff ends with 1 if it finds differences, and a verdict that is negative or unknown ends with 3.
	if code := cmd.ProcessState.ExitCode(); err != nil && code != 3 && (code != 1 || args[0] != "diff" || out.Len() == 0) {
		return 0, 0, fmt.Errorf("federator %s: %w: %s", strings.Join(args, " "), err, errOut.Bytes()[max(0, errOut.Len()-1000):])
	}
	return out.Len(), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

// prepare runs a command that is not timed. It repeats it, because Raft may not confirm a large change in time on a busy machine.
func (a *Agent) prepare(b *testing.B, args []string) {
	Poll(b, "a command to succeed", func() error {
		_, _, err := a.run(args)
		return err
	})
}

// timeCommand times a command. undo follows each run, and is not timed.
func (a *Agent) timeCommand(b *testing.B, timed []string, undo func()) {
	var commandCPU time.Duration
	a.timeAnswers(b, func() int {
		size, used, err := a.run(timed)
		must.OK(b, err)
		commandCPU += used
		return size
	}, undo)
	b.ReportMetric(commandCPU.Seconds()*1000/float64(b.N), "command-cpu-ms")
}

// timeAnswers times ask, which returns the size of its answer.
func (a *Agent) timeAnswers(b *testing.B, ask func() int, undo func()) {
	var replicaCPU time.Duration
	size := 0
	defer a.ProfileCPU(strings.ReplaceAll(b.Name(), "/", "-"), 3*time.Second)()
	for b.Loop() {
		before := a.CPUTime()
		size = ask()
		b.StopTimer()
		replicaCPU += a.CPUTime() - before
		undo()
		b.StartTimer()
	}
	b.ReportMetric(replicaCPU.Seconds()*1000/float64(b.N), "replica-cpu-ms")
	b.ReportMetric(float64(size), "output-bytes")
}

func (a *Agent) timeChanges(b *testing.B) {
	var many, mixed strings.Builder
	for i := range 500 {
		many.WriteString(policyOf(fmt.Sprint("new/app-", i)))
	}
	for i := range 20 {
		name := a.Services.Name(a.Services.Count - 4 - i)
		mixed.WriteString(policyOf(name) + routeOf(name))
	}
	files := append(a.singleChanges(),
		changeFile{"1 misspelt policy", policyOf("new/app")}, // its warning suggests similar names
		changeFile{"20 routes with policies", mixed.String()},
		changeFile{"500 policies", many.String()},
	)
	settled := func(b *testing.B, args []string) func() {
		return func() {
			a.prepare(b, args)
			a.AwaitIdle(200 * time.Millisecond)
		}
	}
	for _, file := range files {
		path := a.Fleet.Write("change.yaml", file.text)
		apply, remove := a.asking("apply --force -f "+path), a.asking("delete --ignore-not-found -f "+path)
		b.Run("diff "+file.name, func(b *testing.B) { a.timeCommand(b, a.asking("diff --force -f "+path), func() {}) })
		b.Run("apply "+file.name, func(b *testing.B) { a.timeCommand(b, apply, settled(b, remove)) })
		b.Run("delete "+file.name, func(b *testing.B) {
			settled(b, apply)()
			a.timeCommand(b, remove, settled(b, apply))
			settled(b, remove)()
		})
		b.Run("undelete "+file.name, func(b *testing.B) {
			settled(b, apply)()
			undelete := a.asking("undelete ID --force")
			deleteAgain := func() {
				undelete[1] = a.deletionOf(b, path)
				a.AwaitIdle(200 * time.Millisecond)
			}
			deleteAgain()
			a.timeCommand(b, undelete, deleteAgain)
		})
	}
}

// deletionOf deletes the objects of a file, and returns the ID that undoes that.
func (a *Agent) deletionOf(b *testing.B, path string) string {
	result := a.CLI("delete", "-f", path, "-o", "json")
	match := regexp.MustCompile(`federator undelete (\w+)`).FindStringSubmatch(result.Out)
	if match == nil {
		b.Fatalf("expected the ID of a deletion, found %.300q: %s", result.Out, result.Err)
	}
	return match[1]
}

// timeFailovers times the commands that move traffic. They come last, because they leave ramps and records behind. The elapsed time
// of evacuate is mostly that of its wait.
func (a *Agent) timeFailovers(b *testing.B) {
	for _, scope := range []string{"two --service " + one, "two"} {
		evacuate := "evacuate " + scope
		b.Run(benchName(evacuate+" --wait"), func(b *testing.B) {
			a.timeCommand(b, a.asking(evacuate+" --for 5m --force --yes --wait --wait-timeout 2s"), func() {
				a.prepare(b, a.asking(evacuate+" --stop"))
				a.AwaitIdle(time.Second)
			})
		})
	}
	b.Run("promote ONE", func(b *testing.B) {
		a.prepare(b, a.asking("apply --force -f "+a.Fleet.Write("writer.yaml", requests.PolicyDocument(one, "{singleWriter: true}"))))
		back := func() { a.prepare(b, a.asking("promote "+one+" --force --to one")) }
		back()
		a.timeCommand(b, a.asking("promote "+one+" --force --to two"), back)
	})
}

// timeFiles times the commands that write a file or a directory. Each refuses one that exists.
func (a *Agent) timeFiles(b *testing.B) {
	dir := b.TempDir()
	backup, written := filepath.Join(dir, "backup"), filepath.Join(dir, "written")
	key := filepath.Join(a.Fleet.Dir, "recovery.key")
	remove := func() { must.OK(b, os.RemoveAll(written)) }
	b.Run("debug", func(b *testing.B) { a.timeCommand(b, a.asking("debug --cpu-profile 0 "+written), remove) })
	b.Run("backup", func(b *testing.B) { a.timeCommand(b, a.asking("backup "+written), remove) })
	for _, get := range []string{"get policy " + one, "get all -o yaml"} {
		b.Run(benchName(get+" --from-backup"), func(b *testing.B) {
			a.prepare(b, a.asking("backup "+written))
			defer remove()
			a.timeCommand(b, append(strings.Fields(get), "--from-backup", written, "--key-file", key), func() {})
		})
	}
	b.Run("restore", func(b *testing.B) { // it ends with 3, because the region still runs
		a.prepare(b, a.asking("backup "+backup))
		a.timeCommand(b, []string{
			"restore", backup, "--key-file", key, "--data-dir", written,
			"--region", region, "--cluster", "one-1", "--name", "restored", "--peer-address", a.Peer, "--gossip-address", a.Gossip,
		}, remove)
	})
}

// timeViews times how long the page's server takes to send the first data of each topic of a view. More spaces in the parameters
// make it a new request, which the server does not answer from the one before.
func (a *Agent) timeViews(b *testing.B) {
	address, token := a.servePage(b)
	var rollout struct{ ID string }
	if err := json.Unmarshal([]byte(a.CLI("rollout", "status", "-o", "json").Out), &rollout); err != nil || rollout.ID == "" {
		b.Fatalf("expected the ID of the rollout, found %q: %v", rollout.ID, err)
	}
	for _, view := range views {
		b.Run("page "+view.name, func(b *testing.B) {
			topics := strings.ReplaceAll(view.topics, "ROLLOUT", rollout.ID)
			a.timeAnswers(b, func() int {
				topics = strings.ReplaceAll(topics, "{", "{ ")
				return firstAnswers(b, address, token, topics)
			}, func() {})
		})
	}
}

func (a *Agent) servePage(b *testing.B) (address, token string) {
	cmd := a.Fleet.Command(a.asking("ui")...)
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = a.Fleet.Start(cmd)
	}
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
	})
	line, _ := bufio.NewReader(output).ReadString('\n')
	match := regexp.MustCompile(`(http://\S+)/#token=(\w+)`).FindStringSubmatch(line)
	if match == nil {
		b.Fatalf("expected a URL, found %q", line)
	}
	return match[1], match[2]
}

func firstAnswers(b *testing.B, address, token, topics string) (size int) {
	request, err := http.NewRequestWithContext(b.Context(), "POST", address+"/api/watch", strings.NewReader("{"+topics+"}"))
	if err != nil {
		b.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := (&http.Client{Timeout: patience}).Do(request)
	if err != nil {
		b.Fatal(err)
	}
	defer response.Body.Close()
	var missing map[string]any
	if err := json.Unmarshal([]byte("{"+topics+"}"), &missing); err != nil {
		b.Fatal(err)
	}
	for lines := json.NewDecoder(response.Body); len(missing) > 0; {
		var line struct {
			Topic       string
			Data, Error json.RawMessage
		}
		if err := lines.Decode(&line); err != nil || line.Error != nil {
			b.Fatalf("status %s, topic %q: %v %s", response.Status, line.Topic, err, line.Error)
		}
		delete(missing, line.Topic)
		size += len(line.Data)
	}
	return size
}
