package inject

import (
	"math"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// bounds are what the LimitRanges of a namespace allow an added container of one resource, in thousandths. Zero is no bound.
type bounds struct {
	least, most int64
	// ratio is the most that the limit may be for each unit of the request.
	ratio int64
}

// boundsOf returns the bounds of a container that may take a percentage of what the pod's own containers leave.
func boundsOf(items []corev1.LimitRangeItem, name corev1.ResourceName, pod *corev1.PodSpec, percent int64) (b bounds) {
	for _, item := range items {
		most := milli(item.Max, name)
		switch item.Type {
		case corev1.LimitTypeContainer:
			b.least = max(b.least, milli(item.Min, name))
		case corev1.LimitTypePod: // more containers only help to reach its minimum
			if most > 0 {
				most = max((most-peakLimit(pod, name))/100*percent, 1)
			}
		default:
			continue
		}
		b.most = lowest(b.most, most)
		b.ratio = lowest(b.ratio, milli(item.MaxLimitRequestRatio, name)) // a sum keeps a ratio that its parts keep
	}
	return b
}

// milli returns zero for a missing amount, and caps the others so that no sum overflows.
func milli(list corev1.ResourceList, name corev1.ResourceName) int64 {
	const most = 1 << 42
	amount := list[name]
	if amount.CmpInt64(most) > 0 {
		return most * 1000
	}
	return amount.MilliValue()
}

// lowest returns the lower of two bounds, of which zero is none.
func lowest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// peakLimit returns the largest sum of the limits of a pod's containers that run at the same time.
func peakLimit(pod *corev1.PodSpec, name corev1.ResourceName) int64 {
	var running, peak int64
	for _, c := range pod.InitContainers {
		limit := milli(c.Resources.Limits, name)
		peak = max(peak, running+limit)
		if c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways {
			running += limit
		}
	}
	for _, c := range pod.Containers {
		running += milli(c.Resources.Limits, name)
	}
	return max(peak, running)
}

// fit changes a request and a limit as little as the bounds demand. If they were equal, they stay so.
//
// The limit is never lowered below viable: admission then refuses the pod and says why, which is better than a sidecar
// that is killed. To keep a ratio, it is lowered to modest at most, and the request is raised for the rest.
func (b bounds) fit(r corev1.ResourceRequirements, name corev1.ResourceName, viable, modest int64) {
	request := milli(r.Requests, name)
	limit := milli(r.Limits, name)
	if b.most > 0 {
		limit = min(limit, max(b.most, viable))
	}
	limit = max(limit, b.least)
	request = min(max(request, b.least), limit)
	if b.ratio >= 1000 {
		limit = min(limit, max(modest, int64(min(float64(request)*float64(b.ratio)/1000, float64(limit)))))
	}
	unit := unitOf(name)
	setMilli(r.Limits, name, max(limit/unit*unit, request))
	setMilli(r.Requests, name, request)
	b.raiseRequest(r, name)
}

// raiseRequest raises a request until its limit keeps the ratio.
func (b bounds) raiseRequest(r corev1.ResourceRequirements, name corev1.ResourceName) {
	request := milli(r.Requests, name)
	limit := milli(r.Limits, name)
	if b.ratio < 1000 || request == 0 {
		return
	}
	unit := unitOf(name)
	needed := int64(math.Ceil(float64(limit)*1000/float64(b.ratio)/float64(unit))) * unit
	// Admission divides in floating point, and can find an exact quotient too large.
	if float64(limit)/float64(needed)*1000 > float64(b.ratio) {
		needed += unit
	}
	setMilli(r.Requests, name, min(max(request, needed), limit))
}

// unitOf returns the thousandths to which computed amounts are rounded: a millicore, or a KiB.
func unitOf(name corev1.ResourceName) int64 {
	if name == corev1.ResourceMemory {
		return 1024 * 1000
	}
	return 1
}

func setMilli(list corev1.ResourceList, name corev1.ResourceName, amount int64) {
	switch {
	case milli(list, name) == amount: // it keeps its notation
	case name == corev1.ResourceMemory:
		list[name] = *resource.NewQuantity(amount/1000, resource.BinarySI)
	default:
		list[name] = *resource.NewMilliQuantity(amount, resource.DecimalSI)
	}
}
