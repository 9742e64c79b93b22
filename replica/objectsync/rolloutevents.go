package objectsync

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/replica/v1alpha1"
)

// rolloutEvent returns the Event for a new status of a Rollout, or nil if neither its phase nor its step has changed.
func rolloutEvent(object *unstructured.Unstructured, next *v1alpha1.RolloutStatus, now time.Time) *corev1.Event {
	old := readStatus[v1alpha1.RolloutStatus](object)
	same := old.ObservedGeneration == next.ObservedGeneration && old.ID == next.ID && old.Phase == next.Phase && old.Step == next.Step
	if same || next.Phase == phaseUnknown {
		return nil
	}
	event := &corev1.Event{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Event"},
		ObjectMeta: metav1.ObjectMeta{Namespace: object.GetNamespace(), Name: fmt.Sprintf("%.200s.%x", object.GetUID(), now.UnixNano())},
		InvolvedObject: corev1.ObjectReference{
			APIVersion: object.GetAPIVersion(),
			Kind:       object.GetKind(),
			Namespace:  object.GetNamespace(),
			Name:       object.GetName(),
			UID:        object.GetUID(),
		},
		Source:         corev1.EventSource{Component: fieldManager},
		Type:           corev1.EventTypeNormal,
		Reason:         next.Phase,
		Message:        next.Message,
		Count:          1,
		FirstTimestamp: metav1.NewTime(now),
		LastTimestamp:  metav1.NewTime(now),
	}
	switch {
	case hasFailed(next.Phase) || next.Phase == phaseWaiting:
		event.Type = corev1.EventTypeWarning
	case next.Phase == canary.Running.Phase() && next.Step > 0:
		event.Message = fmt.Sprintf("rollout %s is at step %d (%d %%)", next.ID, next.Step, next.Percent)
	case next.Message == "":
		event.Message = "rollout " + next.ID
	}
	return event
}

// recordEvent writes the Event for a status that has just been written, if it has one. A failure is not retried,
// because the status says the same.
func (s *Syncer) recordEvent(ctx context.Context, u statusUpdate) {
	status, isRollout := u.status.(*v1alpha1.RolloutStatus)
	if !isRollout {
		return
	}
	event := rolloutEvent(u.object, status, time.Now())
	if event == nil {
		return
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(event)
	if err == nil {
		events := s.API.Resource(corev1.SchemeGroupVersion.WithResource("events")).Namespace(event.Namespace)
		_, err = events.Create(ctx, &unstructured.Unstructured{Object: fields}, metav1.CreateOptions{FieldManager: fieldManager})
	}
	if err != nil && ctx.Err() == nil {
		s.Log.Warn("could not record an Event of a Rollout", "object", event.Namespace+"/"+u.object.GetName(), "error", err)
	}
}
