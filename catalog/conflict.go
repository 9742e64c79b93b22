package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// ConflictReason names the property on which clusters disagree. The values are the reasons of
// a ServiceExport's Conflict condition (Multi-Cluster Services API, v1beta1).
type ConflictReason string

// The reasons for a conflict.
const (
	PortConflict                  ConflictReason = "PortConflict"
	TypeConflict                  ConflictReason = "TypeConflict"
	SessionAffinityConflict       ConflictReason = "SessionAffinityConflict"
	SessionAffinityConfigConflict ConflictReason = "SessionAffinityConfigConflict"
	LabelsConflict                ConflictReason = "LabelsConflict"
	AnnotationsConflict           ConflictReason = "AnnotationsConflict"
	InternalTrafficPolicyConflict ConflictReason = "InternalTrafficPolicyConflict"
	TrafficDistributionConflict   ConflictReason = "TrafficDistributionConflict"
)

// Conflict is a property of a service on which a cluster's export disagrees with an older export, which takes precedence.
type Conflict struct {
	Reason ConflictReason
	// Cluster is the cluster whose export lost.
	Cluster string
	// Message describes the conflict and which value takes effect.
	Message string
}

// String returns the message.
func (c Conflict) String() string { return c.Message }

// mergeProperties sets a service's ports and properties from its backends, by the rules of KEP-1645. The service gets the
// union of the ports. The oldest export decides every other property, and between ports that share a name or a number.
func mergeProperties(s *Service) {
	byAge := make([]*EndpointSet, len(s.Backends))
	for i := range s.Backends {
		byAge[i] = s.Backends[i].Set
	}
	slices.SortStableFunc(byAge, func(a, b *EndpointSet) int { return a.CreatedAt.Compare(b.CreatedAt) })
	oldest := byAge[0]
	s.Headless, s.AffinitySeconds = oldest.Headless, oldest.AffinitySeconds
	s.Properties = oldest.Properties.permitted()
	for _, set := range byAge {
		if set.Headless != s.Headless {
			s.conflict(TypeConflict, set, "cluster %s sets headless=%v, but the oldest export, from cluster %s, sets %v and takes precedence",
				set.Cluster, set.Headless, oldest.Cluster, s.Headless)
		}
		s.compareAffinity(set, oldest)
		for _, reason := range Disagreements(set, oldest) {
			s.conflict(reason, set, "cluster %s differs in %s; the oldest export, from cluster %s, takes precedence", set.Cluster, propertyOf(reason), oldest.Cluster)
		}
		for _, p := range set.Ports {
			s.mergePort(p, set)
		}
	}
	slices.SortFunc(s.Ports, func(a, b Port) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(string(a.Protocol), string(b.Protocol)), int(a.Number)-int(b.Number))
	})
}

func (s *Service) conflict(reason ConflictReason, loser *EndpointSet, format string, args ...any) {
	s.Conflicts = append(s.Conflicts, Conflict{Reason: reason, Cluster: loser.Cluster, Message: fmt.Sprintf(format, args...)})
}

func (s *Service) compareAffinity(set, oldest *EndpointSet) {
	reason := SessionAffinityConfigConflict
	switch {
	case set.AffinitySeconds == oldest.AffinitySeconds:
		return
	case set.AffinitySeconds == 0 || oldest.AffinitySeconds == 0:
		reason = SessionAffinityConflict
	}
	s.conflict(reason, set, "cluster %s sets session affinity %s, but the oldest export, from cluster %s, sets %s and takes precedence",
		set.Cluster, affinity(set.AffinitySeconds), oldest.Cluster, affinity(oldest.AffinitySeconds))
}

// Disagreements returns the reasons why the [Properties] of a set conflict with those of the
// oldest export. Traffic settings of a headless service never conflict, because its clients
// choose the endpoints.
func Disagreements(set, oldest *EndpointSet) (reasons []ConflictReason) {
	if set.Properties.Equal(oldest.Properties) {
		return nil
	}
	var a, b Properties
	if set.Properties != nil {
		a = *set.Properties
	}
	if oldest.Properties != nil {
		b = *oldest.Properties
	}
	for _, property := range []struct {
		differs bool
		reason  ConflictReason
	}{
		{!maps.Equal(a.Labels, b.Labels), LabelsConflict},
		{!maps.Equal(a.Annotations, b.Annotations), AnnotationsConflict},
		{!oldest.Headless && a.NodeLocal != b.NodeLocal, InternalTrafficPolicyConflict},
		{!oldest.Headless && a.distribution() != b.distribution(), TrafficDistributionConflict},
	} {
		if property.differs {
			reasons = append(reasons, property.reason)
		}
	}
	return reasons
}

func propertyOf(reason ConflictReason) string {
	switch reason {
	case LabelsConflict:
		return "exported labels"
	case AnnotationsConflict:
		return "exported annotations"
	case InternalTrafficPolicyConflict:
		return "the internal traffic policy"
	}
	return "the traffic distribution"
}

func affinity(seconds uint32) string {
	if seconds == 0 {
		return "none"
	}
	return fmt.Sprintf("%ds", seconds)
}

func (s *Service) mergePort(p Port, set *EndpointSet) {
	for _, older := range s.Ports {
		sameNumber := older.Protocol == p.Protocol && older.Number == p.Number
		switch {
		case older.Name == p.Name && sameNumber && older.AppProtocol == p.AppProtocol:
			return
		case older.Name == p.Name && sameNumber:
			s.conflict(PortConflict, set, "cluster %s exports port %q with application protocol %q, but an older export sets %q and takes precedence",
				set.Cluster, p.Name, p.AppProtocol, older.AppProtocol)
			return
		case older.Name == p.Name:
			s.conflict(PortConflict, set, "cluster %s exports port %q as %d/%s, but an older export sets %d/%s and takes precedence",
				set.Cluster, p.Name, p.Number, p.Protocol, older.Number, older.Protocol)
			return
		case sameNumber:
			s.conflict(PortConflict, set, "cluster %s names port %d/%s %q, but an older export names it %q and takes precedence",
				set.Cluster, p.Number, p.Protocol, p.Name, older.Name)
			return
		}
	}
	s.Ports = append(s.Ports, p)
}
