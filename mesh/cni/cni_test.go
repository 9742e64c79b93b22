package cni

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/mesh/capture"
	"github.com/federator/federator/test/support/must"
)

const (
	injectedUID = "0a1b2c3d-0000-4000-8000-000000000001"
	otherUID    = "0a1b2c3d-0000-4000-8000-000000000002"
)

func write(t testing.TB, path, content string) {
	t.Helper()
	must.OK(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must.OK(t, os.WriteFile(path, []byte(content), 0o644))
}

func read(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must.OK(t, err)
	return string(text)
}

func TestThePluginCapturesOnlyNotedPodsAndFailsNoOthers(t *testing.T) {
	const result = `{"cniVersion":"1.0.0","ips":[{"address":"10.0.0.2/24"}]}`
	dir := notes(t.TempDir())
	must.OK(t, dir.sync(map[string]capture.Config{otherUID: {}}))
	must.OK(t, dir.sync(map[string]capture.Config{injectedUID: {ExcludeInboundPorts: []uint16{25}}}))
	for _, c := range []struct {
		command, uid string
		notes        notes
		failure      error
		want         string
	}{
		{"ADD", injectedUID, dir, nil, "0 [25] /run/netns/a " + result},
		{"ADD", injectedUID, dir, errors.New("no nftables"), `1 [25] /run/netns/a {"cniVersion":"1.0.0","code":999,"msg":"federator-cni: capturing`},
		{"ADD", otherUID, dir, nil, "0 []  " + result},
		{"ADD", "", dir, nil, "0 []  " + result},
		{"ADD", "./" + injectedUID, dir, nil, "0 []  " + result},
		{"ADD", injectedUID, dir + "/missing", nil, "0 []  " + result},
		{"DEL", injectedUID, dir, nil, "0 []  "},
		{"STATUS", "", dir, nil, "0 []  "},
		{"VERSION", "", dir, nil, `0 []  {"cniVersion":"1.0.0","supportedVersions":["0.3.0"`},
	} {
		var installed capture.Config
		p := plugin{c.notes, func(config capture.Config) error {
			installed = config
			return c.failure
		}}
		env := map[string]string{"CNI_COMMAND": c.command, "CNI_NETNS": "/run/netns/a", "CNI_ARGS": "IgnoreUnknown=1;K8S_POD_UID=" + c.uid}
		var out strings.Builder
		code := p.run(func(name string) string { return env[name] }, strings.NewReader(`{"cniVersion":"1.0.0","prevResult":`+result+`}`), &out)
		got := fmt.Sprintf("%d %v %s %s", code, installed.ExcludeInboundPorts, installed.Namespace, &out)
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s %q: got %s, want %s", c.command, c.uid, got, c.want)
		}
	}
}

const networkConfig = `{"cniVersion": "1.0.0", "name": "pods", "x": 12345678901234567890, "plugins": [{"type": "ptp", "mtu": 1400}]}`

func newChain(t testing.TB, files map[string]string) *chain {
	dir := t.TempDir()
	c := &chain{configDir: dir + "/net.d", binaryDir: dir + "/bin", program: dir + "/federator"}
	write(t, c.program, "this release")
	write(t, c.binaryDir+"/ptp", "")
	write(t, c.configDir+"/README", "")
	for name, content := range files {
		write(t, filepath.Join(c.configDir, name), content)
	}
	return c
}

func TestThePluginJoinsTheActiveChainOnceAndLeavesItAsItWas(t *testing.T) {
	c := newChain(t, map[string]string{"10-pods.conflist": networkConfig, "20-unused.conflist": networkConfig})
	path := c.configDir + "/10-pods.conflist"
	write(t, c.binaryDir+"/"+PluginName, "an older release")
	for range 2 { // the network plugin rewrites its file when it restarts
		write(t, path, networkConfig)
		must.OK(t, errors.Join(c.join(), c.join()))
		if text := read(t, path); strings.Count(text, PluginName) != 1 || strings.Index(text, PluginName) < strings.Index(text, "ptp") {
			t.Errorf("want the plugin once, after the network's: %s", text)
		}
	}
	if read(t, c.binaryDir+"/"+PluginName) != "this release" || read(t, c.configDir+"/20-unused.conflist") != networkConfig {
		t.Error("want the new program, and the unused configuration unchanged")
	}
	must.OK(t, c.leave())
	decode := func(text string) (value any) {
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		must.OK(t, decoder.Decode(&value))
		return value
	}
	if diff := cmp.Diff(decode(networkConfig), decode(read(t, path))); diff != "" {
		t.Error(diff)
	}
}

func TestAChainThatMightNotRunThePluginIsLeftAlone(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"no CNI configuration yet":            nil,
		"00-multus.conf is not a list":        {"00-multus.conf": `{"type": "multus"}`, "10.conflist": networkConfig},
		"unexpected end of JSON":              {"10.conflist": networkConfig[:30]},
		"it has no network plugin":            {"10.conflist": `{"cniVersion": "1.0.0"}`},
		`its cniVersion is "2.0.0"`:           {"10.conflist": strings.Replace(networkConfig, "1.0.0", "2.0.0", 1)},
		`"calico" is not in the directory of`: {"10.conflist": strings.Replace(networkConfig, "ptp", "calico", 1)},
	} {
		c := newChain(t, files)
		if err := c.join(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
		for name, content := range files {
			if read(t, filepath.Join(c.configDir, name)) != content {
				t.Errorf("%s: %s has changed", want, name)
			}
		}
	}
}

func FuzzAJoinedChainIsValidAndCanBeLeft(f *testing.F) {
	f.Add(networkConfig)
	f.Fuzz(func(t *testing.T, config string) {
		c := newChain(t, map[string]string{"10.conflist": config})
		if c.join() == nil && (!json.Valid([]byte(read(t, c.configDir+"/10.conflist"))) || c.leave() != nil) {
			t.Error("the configuration is damaged")
		}
	})
}

func TestAgentsAreFoundByTheirCgroupAndCommand(t *testing.T) {
	proc := t.TempDir()
	systemd := "0::/../../kubepods-burstable-pod" + strings.ReplaceAll(injectedUID, "-", "_") + ".slice/cri-containerd-1.scope\n"
	for pid, process := range map[string][2]string{
		"10": {systemd, "/federator" + agentArguments},
		"11": {systemd, "/usr/bin/conmon\x00"},
		"12": {"0::/system.slice\n", "/federator" + agentArguments},
		"13": {"4:pids:/kubepods/pod" + injectedUID + "/node/kubepods/pod" + otherUID + "/1\n", "/federator" + agentArguments},
	} {
		write(t, filepath.Join(proc, pid, "cgroup"), process[0])
		write(t, filepath.Join(proc, pid, "cmdline"), process[1])
	}
	got, err := agents(proc)
	must.OK(t, err)
	if diff := cmp.Diff(map[string]string{injectedUID: proc + "/10", otherUID: proc + "/13"}, got); diff != "" {
		t.Error(diff)
	}
}
