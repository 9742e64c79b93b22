package suite

import (
	"slices"
	"testing"
)

func TestAListNamesKnownSuites(t *testing.T) {
	for _, test := range []struct {
		list    string
		want    []Name
		invalid bool
	}{
		{list: ""},
		{list: "full", want: []Name{Full}},
		{list: "long,simulations", want: []Name{Long, Simulations}},
		{list: " full, long ", want: []Name{Full, Long}},
		{list: "long,longer", invalid: true},
		{list: "1", invalid: true},
	} {
		names, err := parse(test.list)
		if !slices.Equal(names, test.want) || (err != nil) != test.invalid {
			t.Errorf("%q: expected %v, found %v, %v", test.list, test.want, names, err)
		}
	}
}

func TestOnlyAWholeNameSelectsASuite(t *testing.T) {
	t.Setenv(Variable, "full")
	if !Full.Selected() || Name("ful").Selected() || Long.Selected() {
		t.Errorf("expected only full, found full %t, ful %t and long %t", Full.Selected(), Name("ful").Selected(), Long.Selected())
	}
}
