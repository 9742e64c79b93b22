package install

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/federator/federator/deploy"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/laptop"
)

// clusterOf returns a fake cluster with the given YAML objects.
func clusterOf(t *testing.T, texts ...string) *laptop.Cluster {
	t.Helper()
	var objects []runtime.Object
	for _, text := range texts {
		o, _, err := scheme.Codecs.UniversalDeserializer().Decode([]byte("---\n"+text), nil, nil)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		objects = append(objects, o)
	}
	return &laptop.Cluster{Context: "c", Namespace: laptop.DefaultNamespace, Core: fake.NewSimpleClientset(objects...)}
}

func problemsText(problems []*pb.Problem) (text string) {
	for _, p := range problems {
		text += fmt.Sprintf("%s %s: %s; %s; %s\n", p.GetSeverity(), p.GetCode(), p.GetFound(), p.GetAction(), p.GetExpected())
	}
	return text
}

func nodeYAML(name, spec string) string {
	return "{apiVersion: v1, kind: Node, metadata: {name: " + name + ", labels: {kubernetes.io/os: linux}}, spec: {" +
		spec + "}, status: {allocatable: {cpu: 1, memory: 4Gi, pods: 110}}}"
}

// Each case renders the manifests, with three replicas by default, and checks them against a cluster with the given objects. The
// nodes a, b and c have 1 CPU and 4 GiB each.
func TestInstallationThatCannotBeScheduledIsRefused(t *testing.T) {
	defaultClass := func(provisioner string) string {
		return "{apiVersion: storage.k8s.io/v1, kind: StorageClass, " +
			"metadata: {name: ssd, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}, provisioner: " + provisioner + "}"
	}
	volume := func(moreSpec string) string {
		return "{apiVersion: v1, kind: PersistentVolume, metadata: {name: v}, " +
			"spec: {storageClassName: ssd, capacity: {storage: 10Gi}" + moreSpec + "}}"
	}
	podOnA := func(container string) string {
		return "{apiVersion: v1, kind: Pod, metadata: {name: other, namespace: shop}, " +
			"spec: {nodeName: a, containers: [{name: c, " + container + "}]}}"
	}
	quota := func(hard string) string {
		return "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q, namespace: federator-system}, spec: {hard: " + hard + "}}"
	}
	const tolerant = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: federator, namespace: federator-system}, " +
		"spec: {template: {spec: {tolerations: [{key: gpu, operator: Exists}]}}}}"
	ssd := defaultClass("csi.example")
	staticClass := defaultClass("kubernetes.io/no-provisioner")
	a := nodeYAML("a", "")
	b := nodeYAML("b", "")
	c := nodeYAML("c", "")
	tainted := nodeYAML("a", "taints: [{key: gpu, effect: NoSchedule}]")
	hostport := deploy.Values{Expose: "hostport"}
	oneReplica := deploy.Values{Replicas: 1}
	balanced := deploy.Values{Expose: "loadbalancer"}
	for name, tt := range map[string]struct {
		values  deploy.Values
		objects []string
		want    string // a part of the only problem, or "" for none
	}{
		"three pods on one node": {objects: []string{ssd, a}},
		"host ports on one node": {
			values:  hostport,
			objects: []string{ssd, a},
			want:    "error nodes: room for 1: a can run one replica",
		},
		"host ports on three nodes": {values: hostport, objects: []string{ssd, a, b, c}, want: ""},
		"a cordoned node": {
			values:  hostport,
			objects: []string{ssd, a, b, nodeYAML("c", "unschedulable: true")},
			want:    "c is cordoned",
		},
		"a host port that is taken": {
			values:  hostport,
			objects: []string{ssd, a, b, c, podOnA("ports: [{hostPort: 7946, protocol: UDP}]")},
			want:    "7946/UDP to pod shop/other",
		},
		"an autoscaler": {
			values: hostport,
			objects: []string{
				ssd,
				a,
				"{apiVersion: v1, kind: ConfigMap, metadata: {name: cluster-autoscaler-status, namespace: kube-system}}",
			},
			want: "warning nodes",
		},
		"a taint": {
			values:  oneReplica,
			objects: []string{ssd, tainted},
			want:    "error nodes: room for 0: a has the taint gpu:NoSchedule",
		},
		"a taint that is tolerated": {values: oneReplica, objects: []string{ssd, tainted, tolerant}, want: ""},
		"Windows": {
			values:  oneReplica,
			objects: []string{ssd, strings.Replace(a, "linux", "windows", 1)},
			want:    "lacks the labels kubernetes.io/os=linux",
		},
		// 150m of CPU is left, and a replica requests 100m.
		"a full node": {objects: []string{ssd, a, podOnA("resources: {requests: {cpu: 850m}}")}, want: "a has free cpu for 1"},
		"no nodes":    {want: "warning nodes"},
		"no default storage class": {
			values:  oneReplica,
			objects: []string{a},
			want:    "error storage: the cluster has no default StorageClass",
		},
		"no disks are needed": {values: deploy.Values{Ephemeral: true}, objects: []string{a}, want: ""},
		"a misspelt storage class": {
			values:  deploy.Values{StorageClass: "sdd"},
			objects: []string{ssd, a},
			want:    "no StorageClass sdd; pass --storage-class with one of ssd",
		},
		"too few volumes": {objects: []string{staticClass, a, volume("")}, want: "2 too few"},
		"enough volumes":  {values: oneReplica, objects: []string{staticClass, a, volume("")}, want: ""},
		"a volume that the replica has already claimed": {
			values:  oneReplica,
			objects: []string{staticClass, a, volume(", claimRef: {namespace: federator-system, name: data-federator-0}")},
			want:    "",
		},
		"a quota": {
			objects: []string{ssd, a, quota("{limits.memory: 4Gi, pods: 3}")},
			want:    "error quota: too little limits.memory (0 of 4Gi used);", // three replicas need 2Gi each
		},
		"a quota that demands limits": {
			values:  oneReplica,
			objects: []string{ssd, a, quota("{limits.cpu: 4}")},
			want:    "error quota: it limits limits.cpu", // the replicas set no CPU limit
		},
		"a quota of load balancers": {
			values:  balanced,
			objects: []string{ssd, nodeYAML("a", "providerID: gce://a"), quota("{services.loadbalancers: 3}")},
			want:    "services.loadbalancers", // three replicas need six: one each for TCP and for UDP
		},
		"no load balancer controller": {values: balanced, objects: []string{ssd, a}, want: "warning balancer-pending"},
		"no Prometheus operator": {
			values:  deploy.Values{ServiceMonitor: true},
			objects: []string{ssd, a},
			want:    "error no-prometheus-operator",
		},
		"a paused installation": {values: deploy.Values{Paused: true}, objects: []string{tainted}, want: ""},
	} {
		tt.values.Region = "r"
		tt.values.Cluster = "c"
		manifests, err := deploy.Render(tt.values)
		if err != nil {
			t.Fatal(err)
		}
		problems, err := Unschedulable(t.Context(), clusterOf(t, tt.objects...), &Facts{Context: "c"}, manifests)
		wantCount := 0
		if tt.want != "" {
			wantCount = 1
		}
		if found := problemsText(problems); err != nil || !strings.Contains(found, tt.want) || len(problems) != wantCount {
			t.Errorf("%s: expected %q, found %q, %v", name, tt.want, found, err)
		}
	}
}
