package lists

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestLists(t *testing.T) {
	isEven := func(n int) bool { return n%2 == 0 }
	find := func(list ...int) []any {
		element, found := Find(list, isEven)
		return []any{element, found}
	}
	for name, c := range map[string]struct{ got, want any }{
		"Map":                  {Map([]int{2, 1}, strconv.Itoa), []string{"2", "1"}},
		"Map of nothing":       {Map([]int{}, strconv.Itoa), []string(nil)},
		"FlatMap":              {FlatMap([]string{"a b", "", "c"}, strings.Fields), []string{"a", "b", "c"}},
		"FlatMap to nothing":   {FlatMap([]string{""}, strings.Fields), []string(nil)},
		"Strings":              {Strings([]time.Month{time.May, time.June}), []string{"May", "June"}},
		"Filter":               {Filter([]int{4, 1, 2}, isEven), []int{4, 2}},
		"Filter with no match": {Filter([]int{1}, isEven), []int(nil)},
		"Find":                 {find(1, 4, 2), []any{4, true}},
		"Find a zero":          {find(0), []any{0, true}},
		"Find with no match":   {find(1), []any{0, false}},
		"First":                {First([]int{1, 4, 2}, isEven), 4},
		"First with no match":  {First([]int{1}, isEven), 0},
	} {
		if diff := cmp.Diff(c.want, c.got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
