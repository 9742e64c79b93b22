package kubesync

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	semver "k8s.io/apimachinery/pkg/util/version"
	gateway "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/gateway-api/pkg/consts"

	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/internal/wait"
)

// versionsEvery is how often the cluster's writer reads the versions of the Gateway API's CRDs.
const versionsEvery = 30 * time.Second

// followVersions keeps the condition SupportedVersion of the GatewayClasses up to date.
func (s *Syncer) followVersions(ctx context.Context) {
	for checked := (time.Time{}); ctx.Err() == nil; wait.Poll(ctx, time.Second) {
		if !s.Leading() || time.Since(checked) < versionsEvery {
			continue
		}
		checked = time.Now()
		condition := s.judgeVersions(ctx)
		// A failed request says nothing about the versions that were read before.
		if condition.Status != metav1.ConditionUnknown || s.versions.Load() == nil {
			s.versions.Store(&condition)
			s.queueStatuses(s.feed.Keys(compile.GatewayClass)...)
		}
	}
}

func (s *Syncer) judgeVersions(ctx context.Context) metav1.Condition {
	ctx, cancel := context.WithTimeout(ctx, versionsEvery)
	defer cancel()
	c := metav1.Condition{
		Type:   string(gateway.GatewayClassConditionStatusSupportedVersion),
		Status: metav1.ConditionTrue,
		Reason: string(gateway.GatewayClassReasonSupportedVersion),
	}
	newest := semver.MustParseSemantic(consts.BundleVersion)
	for _, k := range s.feed.Kinds {
		if k.Resource.Group != gateway.GroupName {
			continue
		}
		name := k.Resource.GroupResource().String()
		crd, err := s.CRD(ctx, name)
		if err != nil {
			c.Status = metav1.ConditionUnknown
			c.Reason = string(gateway.GatewayClassReasonPending)
			c.Message = fmt.Sprintf("cannot read the CRD %s: %v", name, err)
			return c
		}
		if crd == nil {
			continue
		}
		found := crd.Annotations[consts.BundleVersionAnnotation]
		if v, err := semver.ParseSemantic(found); err != nil || v.Major() != newest.Major() || v.Minor() > newest.Minor() {
			c.Status = metav1.ConditionFalse
			c.Reason = string(gateway.GatewayClassReasonUnsupportedVersion)
			c.Message = fmt.Sprintf("the CRD %s has the version %.50q, and federator supports v%d.0 to v%[3]d.%d; "+
				"objects are served unless they use a newer field", name, found, newest.Major(), newest.Minor())
			return c
		}
	}
	return c
}
