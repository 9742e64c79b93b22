package xdsserver

import (
	"maps"

	"github.com/federator/federator/ingress/ingressxds"
	"github.com/federator/federator/xds/translate"
)

// The token providers, API keys and long address lists of a gateway, here called its credentials, are in its filters.
// Its route tables refer to them by name, and Envoy applies each resource on its own. If both change, either order would
// check some requests by one version and route them by the other. So a gateway switches in four steps:
//
//  1. The filters keep the old credentials, and get the new ones under labeled names.
//  2. Each table that has changed is sent with the labeled names.
//  3. The new credentials replace the old ones. That switches the tables that have not changed.
//  4. The tables return to the plain names, and the filters drop the labeled ones.
//
// If no table with credentials changes, only step 3 is needed. Envoy applies responses in order, and a round sends
// filters before tables, so no step has to wait for an acknowledgement.

// credentialSwitch is the state of those steps on one stream.
type credentialSwitch struct {
	// plain are the credentials under the plain names, and latest those of the plan.
	plain, latest ingressxds.Credentials
	// labeled are those that are also offered under their labels, by label.
	labeled map[string]ingressxds.Credentials
	// filters has the resources with all of them, by name. It is nil while there are only the latest plain ones.
	filters map[string]*translate.Resource
	// tables has the labeled versions of tables that were made for the latest credentials, by their originals.
	tables map[*translate.Resource]*translate.Resource
	// labels has the label of each such version, as long as the gateway may hold it.
	labels map[string]map[string]string // by the table's name and version
}

func (s *credentialSwitch) switching() bool { return s.filters != nil }

// labelOf returns "" for a table with plain names.
func (s *credentialSwitch) labelOf(table *translate.Resource) string {
	return s.labels[table.Name][table.Version]
}

// switchCredentials takes the next step. It runs at the start of a round.
func (q ingressOrder) switchCredentials() {
	s := &q.ingress.credentials
	latest, exists := q.ingress.planner.Plan().Credentials()
	if !exists || !s.switching() && latest.Label == s.plain.Label {
		return
	}
	if latest.Label != s.latest.Label {
		s.tables = nil
	}
	s.latest = latest
	plain := s.plain
	if plain.Label == "" || plain.Label == latest.Label || !q.holdsOutdatedCredentials() {
		plain = latest
	}
	labeled := map[string]ingressxds.Credentials{}
	if plain.Label != latest.Label {
		labeled[latest.Label] = latest
	}
	tables := &q.subscriptions[translate.RDS]
	for name := range s.labels {
		held := tables.held[name].resource
		if held == nil || s.labelOf(held) == "" {
			delete(s.labels, name)
			continue
		}
		labeled[s.labelOf(held)] = s.labeled[s.labelOf(held)]
		q.noteWatched(translate.RDS, name)
	}
	sameLabel := func(a, b ingressxds.Credentials) bool { return a.Label == b.Label }
	if plain.Label == s.plain.Label && maps.EqualFunc(labeled, s.labeled, sameLabel) {
		return
	}
	s.plain = plain
	s.labeled = labeled
	s.filters = nil
	if len(labeled) > 0 {
		s.filters = plain.With(labeled)
	} else {
		s.tables = nil
	}
	for name := range q.subscriptions[translate.ECDS].watched {
		q.inbox.note(translate.ECDS, name)
	}
}

func (q ingressOrder) noteWatched(k translate.Kind, name string) {
	if q.subscriptions[k].watched[name] != nil {
		q.inbox.note(k, name)
	}
}

// holdsOutdatedCredentials reports whether requests can reach an outdated table that has the plain names of credentials.
func (q ingressOrder) holdsOutdatedCredentials() bool {
	for name, held := range q.subscriptions[translate.RDS].held {
		if held.resource == nil {
			continue
		}
		latest := q.ingress.planner.Plan().Resource(translate.RDS, name)
		outdated := latest == nil && q.mayLeadTo(name) || latest != nil && latest.Version != held.resource.Version
		if outdated && q.ingress.credentials.labelOf(held.resource) == "" && ingressxds.MayUseCredentials(held.resource) {
			return true
		}
	}
	return false
}

// variant returns the form in which the gateway should get the latest version of a resource. held may be nil.
func (s *credentialSwitch) variant(k translate.Kind, latest, held *translate.Resource) *translate.Resource {
	switch {
	case latest == nil || !s.switching():
		return latest
	case k == translate.ECDS && s.filters[latest.Name] != nil:
		return s.filters[latest.Name]
	case k != translate.RDS || s.plain.Label == s.latest.Label || held != nil && held.Version == latest.Version:
		return latest
	}
	table := s.tables[latest]
	if table == nil {
		table = s.latest.Labeled(latest)
		put(&s.tables, latest, table)
	}
	if table.Version != latest.Version {
		versions := s.labels[table.Name]
		put(&versions, table.Version, s.latest.Label)
		put(&s.labels, table.Name, versions)
	}
	return table
}

func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}
