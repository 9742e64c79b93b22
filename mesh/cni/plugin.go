// Package cni captures the traffic of injected pods from their node, so that the pods need no privileges.
//
// The [Daemon] runs on each node. It notes which pods wait for capture, and adds federator to the node's chain of CNI
// plugins. That plugin only reads the notes: it calls no server, so it cannot hold up the other pods of the node.
// A pod whose network was created without the plugin, or before its note, waits until the daemon has captured it.
//
// The notes are in /run/federator-cni. A daemon that is down delays only injected pods, and one that captures a pod late neither
// restarts nor deletes it, so a Job counts no failure. If the network plugin rewrites its configuration, the daemon adds the
// plugin again within 5 seconds. It edits only a .conflist file of CNI 0.3.0 to 1.1.0 whose first plugin is in the directory of
// binaries. With Multus's .conf file, or with a wrong directory, it logs a warning and captures every pod itself.
package cni

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/federator/federator/mesh/capture"
)

// PluginName is the plugin's type in a CNI configuration, and the name of its file.
const PluginName = "federator-cni"

// maxConfigBytes limits a CNI configuration.
const maxConfigBytes = 4 << 20

// versions are those of the CNI specification whose chains the plugin joins.
var versions = []string{"0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"}

// RunPlugin answers one call of a container runtime, and returns the exit code.
func RunPlugin(env func(string) string, in io.Reader, out io.Writer) int {
	return plugin{notes: NotesDirectory, install: capture.Install}.run(env, in, out)
}

type plugin struct {
	notes   notes
	install func(capture.Config) error
}

func (p plugin) run(env func(string) string, in io.Reader, out io.Writer) int {
	var request struct {
		Version string          `json:"cniVersion"`
		Result  json.RawMessage `json:"prevResult"`
	}
	err := json.NewDecoder(io.LimitReader(in, maxConfigBytes)).Decode(&request)
	var answer any
	switch env("CNI_COMMAND") {
	case "VERSION":
		answer = map[string]any{"cniVersion": request.Version, "supportedVersions": versions}
		err = nil
	case "ADD":
		answer = request.Result
		if request.Result == nil {
			answer = map[string]any{"cniVersion": request.Version}
		}
		if err == nil {
			err = p.add(podUID(env("CNI_ARGS")), env("CNI_NETNS"))
		}
	default: // the rules end with their namespace
		return 0
	}
	if err != nil {
		answer = map[string]any{"cniVersion": request.Version, "code": 999, "msg": PluginName + ": " + err.Error()}
	}
	if err := errors.Join(err, json.NewEncoder(out).Encode(answer)); err != nil {
		return 1
	}
	return 0
}

// add fails only for a pod that has a note.
func (p plugin) add(uid, namespace string) error {
	config, err := p.notes.read(uid)
	if err != nil || namespace == "" {
		return nil // if the pod is injected, it waits for the daemon
	}
	config.Namespace = namespace
	if err := p.install(config); err != nil {
		return fmt.Errorf("capturing the pod's traffic: %w", err)
	}
	return nil
}

func podUID(args string) string {
	for pair := range strings.SplitSeq(args, ";") {
		if uid, found := strings.CutPrefix(pair, "K8S_POD_UID="); found {
			return uid
		}
	}
	return ""
}
