package cni

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/federator/federator/mesh/capture"
)

// agentArguments end the command line of a sidecar's agent, the process that waits for capture.
const agentArguments = "\x00sidecar\x00run\x00"

// podCgroup finds a pod's UID in the name of its cgroup. The systemd driver writes it with underscores.
var podCgroup = regexp.MustCompile(`pod([0-9a-f]{8}[-_][0-9a-f_-]{27})`)

// agents returns the directories in proc of the sidecars' agents, by the UID of their pod.
func agents(proc string) (map[string]string, error) {
	entries, err := os.ReadDir(proc)
	found := map[string]string{}
	for _, entry := range entries {
		if _, err := strconv.Atoi(entry.Name()); err != nil {
			continue
		}
		process := filepath.Join(proc, entry.Name())
		uid := PodOf(process)
		if uid == "" {
			continue
		}
		if command, err := os.ReadFile(process + "/cmdline"); err == nil && bytes.HasSuffix(command, []byte(agentArguments)) {
			found[uid] = process
		}
	}
	return found, err
}

// PodOf returns the UID of a process's pod, or "". The last one counts, because the node may itself run in a pod.
func PodOf(process string) string {
	groups, _ := os.ReadFile(process + "/cgroup") // the process may have ended
	matches := podCgroup.FindAllSubmatch(groups, -1)
	if matches == nil {
		return ""
	}
	return strings.ReplaceAll(string(matches[len(matches)-1][1]), "_", "-")
}

// repair captures the network namespace of a pod's process, unless it is captured already.
func repair(process, uid string, config capture.Config) (repaired bool, err error) {
	namespace, err := os.Open(process + "/ns/net")
	if PodOf(process) != uid { // it has ended, and another process may have got its number
		namespace.Close()
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer namespace.Close()
	pod, podErr := namespace.Stat()
	node, nodeErr := os.Stat("/proc/self/ns/net")
	if err := errors.Join(podErr, nodeErr); err != nil {
		return false, err
	}
	if os.SameFile(pod, node) {
		return false, errors.New("its agent runs in the network namespace of the node, which is never captured")
	}
	config.Namespace = fmt.Sprintf("/proc/self/fd/%d", namespace.Fd())
	if present, err := capture.Present(config.Namespace); present || err != nil {
		return false, err
	}
	err = capture.Install(config)
	return err == nil, err
}
