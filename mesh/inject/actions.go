package inject

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/federator/federator/dataplane/sidecar"
)

// Action is a probe or a lifecycle hook that the agent performs for the kubelet. The kubelet has no
// certificate for a strict port, and its TCP probe would only reach Envoy.
type Action struct {
	// ProbeHandler is the declaration in the manifest. Port is its port as a number.
	corev1.ProbeHandler
	Port uint16 `json:"port"`
	// Hook is true for a lifecycle hook. Any HTTP status is a success for it.
	Hook bool `json:"hook,omitempty"`
	// TimeoutSeconds is that of a probe.
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
}

// hooksPath is followed by a secret. The agent's port is open to the network, and a hook may stop the program.
const hooksPath = "/hooks/"

// handler is a probe or a hook of a container.
type handler struct {
	// field is its place in the container, as part of a JSON pointer.
	field string
	probe *corev1.Probe
	hook  *corev1.LifecycleHandler
}

// handlersOf returns the probes and hooks that a container declares.
func handlersOf(c *corev1.Container) []handler {
	all := []handler{
		{field: "startupProbe", probe: c.StartupProbe},
		{field: "readinessProbe", probe: c.ReadinessProbe},
		{field: "livenessProbe", probe: c.LivenessProbe},
	}
	if l := c.Lifecycle; l != nil {
		all = append(all, handler{field: "lifecycle/postStart", hook: l.PostStart}, handler{field: "lifecycle/preStop", hook: l.PreStop})
	}
	return slices.DeleteFunc(all, func(h handler) bool { return h.probe == nil && h.hook == nil })
}

func (h handler) get() corev1.ProbeHandler {
	if h.probe != nil {
		return h.probe.ProbeHandler
	}
	return corev1.ProbeHandler{HTTPGet: h.hook.HTTPGet}
}

func (h handler) set(to corev1.ProbeHandler) {
	if h.probe != nil {
		h.probe.ProbeHandler = to
		return
	}
	h.hook.HTTPGet = to.HTTPGet
}

// port returns the port of the pod that a handler connects to. It returns 0 for a command, for another
// host, and for a port that the kubelet cannot find either.
func (h handler) port(c *corev1.Container) uint16 {
	var port intstr.IntOrString
	switch declared := h.get(); {
	case declared.HTTPGet != nil && declared.HTTPGet.Host == "":
		port = declared.HTTPGet.Port
	case declared.TCPSocket != nil && declared.TCPSocket.Host == "":
		port = declared.TCPSocket.Port
	case declared.GRPC != nil:
		port = intstr.FromInt32(declared.GRPC.Port)
	}
	text := port.String()
	if i := slices.IndexFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.Name == text }); i >= 0 {
		text = strconv.Itoa(int(c.Ports[i].ContainerPort))
	}
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return uint16(number)
}

// redirectHandlers points the probes and hooks of captured ports at the agent, and returns what they were.
func redirectHandlers(pod *corev1.Pod, excluded []uint16, secret string) map[string]Action {
	actions := map[string]Action{}
	for _, c := range containersOf(pod) {
		for _, h := range handlersOf(c) {
			action := Action{ProbeHandler: h.get(), Port: h.port(c), Hook: h.hook != nil}
			if action.Port == 0 || slices.Contains(excluded, action.Port) {
				continue
			}
			path := fmt.Sprintf("%s%s/%s/%s", hooksPath, secret, c.Name, strings.TrimPrefix(h.field, "lifecycle/"))
			if !action.Hook {
				path = fmt.Sprintf("/probes/%s/%s", c.Name, strings.TrimSuffix(h.field, "Probe"))
				action.TimeoutSeconds = h.probe.TimeoutSeconds
			}
			actions[path] = action
			h.set(corev1.ProbeHandler{HTTPGet: getFromAgent(path)})
		}
	}
	return actions
}

// restoreHandlers undoes [redirectHandlers]. It returns the secret of the hooks, or "" if there are none.
func restoreHandlers(pod *corev1.Pod, actions map[string]Action) (secret string) {
	for _, c := range containersOf(pod) {
		for _, h := range handlersOf(c) {
			get := h.get().HTTPGet
			if get == nil || h.port(c) != sidecar.ProbePort {
				continue
			}
			action, found := actions[get.Path]
			if !found {
				continue
			}
			h.set(action.ProbeHandler)
			if rest, hook := strings.CutPrefix(get.Path, hooksPath); hook {
				secret, _, _ = strings.Cut(rest, "/")
			}
		}
	}
	return secret
}

func getFromAgent(path string) *corev1.HTTPGetAction {
	return &corev1.HTTPGetAction{Scheme: corev1.URISchemeHTTP, Port: intstr.FromInt32(sidecar.ProbePort), Path: path}
}

// containersOf returns the init containers and then the containers of a pod.
func containersOf(pod *corev1.Pod) (all []*corev1.Container) {
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			all = append(all, &list[i])
		}
	}
	return all
}
