package lookups

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns/counter"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/lookupspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/wait"
)

// maxRows limits the rows of one answer, maxGaps its gaps, and maxText each text that another replica sends.
const maxRows, maxGaps, maxText = 20_000, 200, 300

// Summary has the lookups of some replicas.
type Summary struct {
	// Rows have the region of the replica as the client's if the name is unknown.
	Rows map[counter.Key]counter.Row
	// Covered is the shortest time for which one of the replicas has counted. The lack of a lookup proves nothing before that.
	Covered time.Duration
	// Gaps says, by region, why some of its lookups are missing.
	Gaps map[string]string
}

func newSummary(covered time.Duration) *Summary {
	return &Summary{Rows: map[counter.Key]counter.Row{}, Covered: covered, Gaps: map[string]string{}}
}

// Callers returns, for each service that was looked up since a time, the regions of those clients in order.
func (s *Summary) Callers(since time.Time) map[catalog.ServiceName][]string {
	callers := map[catalog.ServiceName][]string{}
	for _, row := range s.Rows {
		if name := serviceOf(row.Key); name != (catalog.ServiceName{}) && !row.Last.Before(since) {
			callers[name] = append(callers[name], row.Client.Region)
		}
	}
	for name, regions := range callers {
		slices.Sort(regions)
		callers[name] = slices.Compact(regions)
	}
	return callers
}

// serviceOf returns the service that a row counts, or that its unknown name would belong to. It may be zero.
func serviceOf(key counter.Key) catalog.ServiceName {
	if key.Name == "" {
		return key.Service
	}
	return parseName(key.Name).service
}

// matches reports whether a row belongs to NAMESPACE/NAME or NAMESPACE/*. Every row matches "".
func matches(key counter.Key, pattern string) bool {
	if pattern == "" {
		return true
	}
	name := serviceOf(key)
	return pattern == name.String() || pattern == name.Namespace+"/*"
}

func (s *Summary) add(row counter.Row) {
	known := s.Rows[row.Key]
	row.Counts.Add(known.Counts)
	row.FirstFailure = wait.Earliest(row.FirstFailure, known.FirstFailure)
	row.LastFailure = wait.Latest(row.LastFailure, known.LastFailure)
	row.Last = wait.Latest(row.Last, known.Last)
	s.Rows[row.Key] = row
}

// addList adds the answer of another replica. Lists have ages instead of times, so that the clocks need not agree.
func (s *Summary) addList(list *lookupspb.LookupList, now time.Time) {
	timeOf := func(age *durationpb.Duration) time.Time {
		if age == nil {
			return time.Time{}
		}
		return now.Add(-max(0, age.AsDuration()))
	}
	s.Covered = max(0, min(s.Covered, list.GetCovered().AsDuration()))
	for _, gap := range list.GetGaps()[:min(len(list.GetGaps()), maxGaps)] {
		s.Gaps[brief.Clip(gap.GetRegion(), maxText, "")] = brief.Clip(gap.GetReason(), maxText, "")
	}
	for _, r := range list.GetRows()[:min(len(list.GetRows()), maxRows)] {
		if len(r.GetName())+len(r.GetRegion())+len(r.GetZone()) > 2*maxText {
			continue
		}
		key := counter.Key{Name: r.GetName(), Client: catalog.Locality{Region: r.GetRegion(), Zone: r.GetZone()}}
		if key.Name == "" {
			key.Service, _ = catalog.ParseServiceName(r.GetService()) // an invalid one counts among the rest
		}
		s.add(counter.Row{
			Key:          key,
			Counts:       counter.Counts{r.GetAnswered(), r.GetEmpty(), r.GetNotFound(), r.GetRefused()},
			Last:         timeOf(r.GetIdle()),
			FirstFailure: timeOf(r.GetSinceFirstFailure()),
			LastFailure:  timeOf(r.GetSinceLastFailure()),
		})
	}
}

// sorted returns the most frequent rows first.
func (s *Summary) sorted() []counter.Row {
	return slices.SortedFunc(maps.Values(s.Rows), func(a, b counter.Row) int {
		return cmp.Or(cmp.Compare(b.Counts.Sum(), a.Counts.Sum()), a.Service.Compare(b.Service), strings.Compare(a.Name, b.Name),
			a.Client.Compare(b.Client))
	})
}

func (s *Summary) list(now time.Time) *lookupspb.LookupList {
	ageOf := func(t time.Time) *durationpb.Duration {
		if t.IsZero() {
			return nil
		}
		return durationpb.New(now.Sub(t))
	}
	list := &lookupspb.LookupList{Covered: feature.Duration(s.Covered)}
	gaps := maps.Clone(s.Gaps)
	for i, row := range s.sorted() {
		if i >= maxRows {
			gaps[row.Client.Region] = "the rarest lookups are left out"
			continue
		}
		r := &lookupspb.LookupRow{
			Name:              row.Name,
			Region:            row.Client.Region,
			Zone:              row.Client.Zone,
			Answered:          row.Counts[counter.Answered],
			Empty:             row.Counts[counter.Empty],
			NotFound:          row.Counts[counter.NotFound],
			Refused:           row.Counts[counter.Refused],
			Idle:              ageOf(row.Last),
			SinceFirstFailure: ageOf(row.FirstFailure),
			SinceLastFailure:  ageOf(row.LastFailure),
		}
		if name := serviceOf(row.Key); name != (catalog.ServiceName{}) {
			r.Service = name.String()
		}
		list.Rows = append(list.Rows, r)
	}
	for _, region := range slices.Sorted(maps.Keys(gaps)) {
		list.Gaps = append(list.Gaps, &lookupspb.Gap{Region: region, Reason: gaps[region]})
	}
	return list
}
