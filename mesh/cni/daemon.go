package cni

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	informers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/capture"
	"github.com/federator/federator/mesh/inject"
)

const (
	// idleInterval is how soon the plugin is added again after the network plugin has rewritten its configuration.
	idleInterval = 5 * time.Second
	// waitingInterval is how often the daemon looks for the process of a pod whose sidecar has not started.
	waitingInterval = 500 * time.Millisecond
)

// Daemon captures the injected pods of one node. It must run in the node's network and process namespaces.
type Daemon struct {
	Client kubernetes.Interface
	Node   string
	// ConfigDir and BinaryDir are where it finds the node's CNI directories. Program is its own executable.
	ConfigDir, BinaryDir, Program string
	Log                           *slog.Logger
}

// Run blocks until ctx ends, and then removes the plugin from the node's configuration.
func (d Daemon) Run(ctx context.Context) error {
	pods := informers.NewFilteredPodInformer(d.Client, metav1.NamespaceAll, 0, nil, func(o *metav1.ListOptions) {
		o.FieldSelector = fields.OneTermEqualSelector("spec.nodeName", d.Node).String()
		o.LabelSelector = inject.InjectedLabel
	})
	changed := make(chan struct{}, 1)
	notify := func(any) {
		wait.Wake(changed)
	}
	handler := cache.ResourceEventHandlerFuncs{AddFunc: notify, UpdateFunc: func(_, pod any) { notify(pod) }}
	if _, err := pods.AddEventHandler(handler); err != nil {
		return err
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { pods.RunWithContext(ctx) })

	plugins := &chain{configDir: d.ConfigDir, binaryDir: d.BinaryDir, program: d.Program}
	warnOfChain := d.warner("the CNI plugin is not installed; injected pods wait until this daemon has captured them")
	warnOfPods := d.warner("some injected pods are not captured, and will not start")
	for ctx.Err() == nil {
		interval := idleInterval
		if pods.HasSynced() { // or the notes of the previous daemon would be deleted
			waiting, err := d.capturePods(pods.GetStore().List())
			warnOfPods(err)
			if waiting {
				interval = waitingInterval
			}
		} else {
			interval = waitingInterval
		}
		warnOfChain(plugins.join())
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(interval):
		}
	}
	return plugins.leave()
}

// capturePods writes the notes of the pods, and captures those that the plugin has missed. It reports whether the
// sidecar of any has yet to start.
func (d Daemon) capturePods(objects []any) (waiting bool, err error) {
	configs := map[string]capture.Config{}
	names := map[string]string{}
	var errs []error
	for _, object := range objects {
		pod := object.(*corev1.Pod)
		if !inject.WaitsForPlugin(pod) || pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed {
			continue
		}
		name := pod.Namespace + "/" + pod.Name
		config, err := inject.CaptureOf(pod.Annotations)
		if err != nil {
			errs = append(errs, fmt.Errorf("pod %s: %w", name, err))
			continue
		}
		config.User = uint32(inject.UserOf(pod))
		configs[string(pod.UID)], names[string(pod.UID)] = config, name
		waiting = waiting || !hasStarted(pod)
	}
	errs = append(errs, notes(NotesDirectory).sync(configs))
	if len(configs) == 0 {
		return false, errors.Join(errs...)
	}
	processes, err := agents("/proc")
	errs = append(errs, err)
	for uid, config := range configs {
		if processes[uid] == "" {
			continue
		}
		repaired, err := repair(processes[uid], uid, config)
		if err != nil {
			errs = append(errs, fmt.Errorf("pod %s: %w", names[uid], err))
		}
		if repaired {
			d.Log.Info("captured a pod whose network was created without the CNI plugin", "pod", names[uid])
		}
	}
	return waiting, errors.Join(errs...)
}

func hasStarted(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.InitContainerStatuses, func(s corev1.ContainerStatus) bool {
		return s.Name == inject.ProxyContainer && s.Started != nil && *s.Started
	})
}

// warner returns a function that logs an error at most once a minute.
func (d Daemon) warner(message string) func(error) {
	var last time.Time
	return func(err error) {
		if err != nil && time.Since(last) > time.Minute {
			last = time.Now()
			d.Log.Warn(message, "error", err)
		}
	}
}
