package kube

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

// manyPods pages as an API server does, which ignores the limit for the resource version 0.
type manyPods struct {
	typedcorev1.PodInterface
	count, largestPage int
}

func (m *manyPods) List(_ context.Context, o metav1.ListOptions) (*corev1.PodList, error) {
	from, _ := strconv.Atoi(o.Continue)
	to := m.count
	page := &corev1.PodList{ListMeta: metav1.ListMeta{ResourceVersion: "7"}}
	if o.ResourceVersion != "0" && o.Limit > 0 && from+int(o.Limit) < to {
		to = from + int(o.Limit)
		page.Continue = strconv.Itoa(to)
	}
	for i := from; i < to; i++ {
		page.Items = append(page.Items, corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("p", i)},
			Spec:       corev1.PodSpec{NodeName: "n1", Volumes: []corev1.Volume{{Name: "unused"}}},
		})
	}
	m.largestPage = max(m.largestPage, len(page.Items))
	return page, nil
}

// An informer lists with the resource version 0, for which the API server sends all pods at once. The client must read pages
// anyway, and drop unused fields such as volumes.
func TestPodsAreListedInStrippedPages(t *testing.T) {
	// The fake server's lists have the resource version 7. Each of its pods is on node n1, and has a volume.
	server := &manyPods{count: 2*podPageSize + 1}
	all, err := pagingPods{server}.List(t.Context(), metav1.ListOptions{ResourceVersion: "0", Limit: podPageSize})
	if err != nil {
		t.Fatal(err)
	}
	if got := len(all.Items); got != server.count {
		t.Errorf("pods: got %v, want %v", got, server.count)
	}
	if all.Continue != "" || all.ResourceVersion != "7" {
		t.Errorf("expected one complete list of version 7, got %+v", all.ListMeta)
	}
	if got := server.largestPage; got != podPageSize {
		t.Errorf("largest page: got %v, want %v", got, podPageSize)
	}
	if spec := all.Items[0].Spec; spec.NodeName != "n1" || spec.Volumes != nil {
		t.Errorf("expected the node and no volumes, got %+v", spec)
	}
}
