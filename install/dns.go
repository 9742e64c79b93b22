package install

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/install/clusterdns"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

// managedBy is the recommended Kubernetes label for the objects that the command line creates.
const managedBy = "app.kubernetes.io/managed-by"

// ChangeDNS applies a change from [PlanDNS] or [PlanNoDNS]. It fails if the ConfigMap was modified after the planning.
func ChangeDNS(ctx context.Context, c *laptop.Cluster, change Change) error {
	configMaps := c.Core.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	at := installed.TargetOf(c)
	if change.edit != nil { // kube-dns, OpenShift or RKE2, where the rule is not in a Corefile
		return explainDenial(at, change.edit.Apply(ctx, c.Dynamic, fieldManager), change.rights()[1]) // the permission to write
	}
	if change.Create {
		_, err := configMaps.Create(ctx, &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: change.ConfigMap, Labels: map[string]string{managedBy: "federator"}},
			Data:       map[string]string{change.Key: change.After},
		}, metav1.CreateOptions{FieldManager: fieldManager})
		return explainDenial(at, err, onSystemConfigMaps("create"))
	}
	found, err := configMaps.Get(ctx, change.ConfigMap, metav1.GetOptions{})
	if err != nil {
		return explainDenial(at, err, onSystemConfigMaps("get"))
	}
	if found.Data[change.Key] != change.Before {
		return fmt.Errorf("ConfigMap kube-system/%s was changed meanwhile by another client; nothing was changed by this command, so run it again", change.ConfigMap)
	}
	if change.Delete {
		delete(found.Data, change.Key)
		if len(found.Data)+len(found.BinaryData) == 0 && found.Labels[managedBy] == "federator" {
			unchanged := &metav1.Preconditions{UID: &found.UID, ResourceVersion: &found.ResourceVersion}
			err := configMaps.Delete(ctx, change.ConfigMap, metav1.DeleteOptions{Preconditions: unchanged})
			return explainDenial(at, err, onSystemConfigMaps("delete"))
		}
	} else {
		if found.Data == nil {
			found.Data = map[string]string{}
		}
		found.Data[change.Key] = change.After
	}
	// The update carries the resourceVersion that was read, so that a concurrent change is not lost.
	_, err = configMaps.Update(ctx, found, metav1.UpdateOptions{FieldManager: fieldManager})
	return explainDenial(at, err, onSystemConfigMaps("update"))
}

// ErrUnseen means that the reload of the cluster's DNS cannot be observed.
var ErrUnseen = errors.New("cannot verify that the cluster's DNS has reloaded its configuration; a reload takes up to two minutes")

// Reading records how often each CoreDNS pod had reloaded before a change, so that [AwaitDNS] can detect the next reload.
type Reading struct {
	since        metav1.Time
	reloads      map[string]int // the number of reloads in each pod's log
	logsReadable bool
	ofAddOn      bool // the DNS is that of kube-dns, OpenShift or RKE2, so AwaitDNS tries lookups instead of reading logs
}

// ReadDNS records the CoreDNS pods' reload counts. Call it before the change, with the facts from before the change.
func ReadDNS(ctx context.Context, c *laptop.Cluster, f DNSFacts) Reading {
	if f.addOn != nil {
		return Reading{ofAddOn: true}
	}
	parsed, err := clusterdns.ParseCorefile(f.Corefile)
	if err != nil || !parsed.Reloads() {
		return Reading{}
	}
	date, err := dateOf(ctx, c.Config) // the nodes' clocks are close to that of the API server
	if err != nil {
		return Reading{}
	}
	r := Reading{since: metav1.NewTime(date.Add(-time.Minute))}
	r.reloads, err = r.countReloads(ctx, c)
	r.logsReadable = err == nil && len(r.reloads) > 0
	return r
}

var errRefused = errors.New("CoreDNS rejected the change and keeps its previous configuration")

const maxLog = 8 << 20

// countReloads counts the successful reloads in each pod's log. A failed reload after the last successful one is an error,
// except in the call from ReadDNS, which precedes the change and has not set logsReadable yet.
func (r *Reading) countReloads(ctx context.Context, c *laptop.Cluster) (map[string]int, error) {
	pods, err := c.Core.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: dnsSelector})
	if err != nil {
		return nil, err
	}
	out := map[string]int{}
	for _, p := range pods.Items {
		options := &corev1.PodLogOptions{SinceTime: &r.since, LimitBytes: new(int64(maxLog))}
		log, err := c.Core.CoreV1().Pods(metav1.NamespaceSystem).GetLogs(p.Name, options).DoRaw(ctx)
		switch {
		case err != nil:
			return nil, err
		case len(log) >= maxLog: // with query logging, the reload may be beyond the limit
			return nil, fmt.Errorf("the log of pod %s since %s has more than %d bytes", p.Name, r.since.UTC().Format(time.RFC3339), maxLog)
		}
		success := []byte("Reloading complete")
		out[p.Name] = bytes.Count(log, success)
		sinceSuccess := log[max(0, bytes.LastIndex(log, success)):]
		if r.logsReadable && bytes.Contains(sinceSuccess, []byte("Corefile changed but reload failed")) {
			at := installed.TargetOf(c)
			return nil, fmt.Errorf("%w: see %s; to undo the change, run %s", errRefused, at.Kubectl("-n kube-system logs "+p.Name), at.Federator("dns remove", ""))
		}
	}
	return out, nil
}

// AwaitDNS waits until every CoreDNS pod has logged a reload since r was taken. With another
// DNS server, it waits until the zone resolves.
func AwaitDNS(ctx context.Context, c *laptop.Cluster, r Reading, progress func(string)) error {
	if r.ofAddOn {
		return awaitLookups(ctx, c, progress)
	}
	if !r.logsReadable {
		return ErrUnseen
	}
	return poll(ctx, func(ctx context.Context) (string, error) { // returns what it still waits for, or "" when done
		counts, err := r.countReloads(ctx, c)
		switch {
		case errors.Is(err, errRefused):
			return "", err
		case err != nil:
			return "", ErrUnseen
		}
		done := 0
		for pod, n := range counts {
			if before, known := r.reloads[pod]; !known || n > before { // a new pod has loaded the change at its start
				done++
			}
		}
		if done == len(counts) {
			return "", nil
		}
		return fmt.Sprintf("CoreDNS to reload its configuration: %d of %d pods have reloaded", done, len(counts)), nil
	}, progress)
}

// lookupsInARow is how many lookups must succeed, because each reaches only one of the DNS pods.
const lookupsInARow = 5

func awaitLookups(ctx context.Context, c *laptop.Cluster, progress func(string)) error {
	addOn := LookDNS(ctx, c).addOn
	pods, _ := c.Pods(ctx) // the ready ones come first
	if addOn == nil || addOn.Zone == "" || len(pods) == 0 || !laptop.Ready(&pods[0]) {
		return ErrUnseen
	}
	return poll(ctx, func(ctx context.Context) (string, error) {
		for range lookupsInARow {
			switch result := tryLookup(ctx, c, pods[0].Name, addOn.Zone); {
			case result.usesCloudDNS():
				return "", errors.New("the rule was added, but " + cloudDNSAdvice)
			case result.failure != "":
				return "the cluster's DNS to forward " + addOn.Zone, nil
			case !result.resolved: // the test in the pod reported neither success nor failure
				return "", ErrUnseen
			}
		}
		return "", nil
	}, progress)
}

// ZoneOf returns the DNS zone of a cluster's replicas, or the default if none responds.
func ZoneOf(ctx context.Context, c *laptop.Cluster) string {
	agent, err := c.Agent(ctx)
	if err != nil {
		return DefaultZone
	}
	defer agent.Close()
	status, err := pb.NewOperatorClient(agent).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return DefaultZone
	}
	return cmp.Or(strings.TrimSuffix(status.GetZone(), "."), DefaultZone)
}
