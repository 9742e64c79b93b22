package admin

import (
	"strings"
	"testing"
)

func TestSuccessor(t *testing.T) {
	b, c := member{name: "b", voter: true, works: true}, member{name: "c", voter: true, works: true}
	dead, standby := member{name: "a", voter: true}, member{name: "s", works: true}
	all := []member{standby, c, dead, b}
	for _, tt := range []struct {
		name            string
		members         []member
		to, asked       string
		want, complaint string
	}{
		{name: "the first working voter", members: all, want: "b"},
		{name: "not the replica that was asked", members: all, asked: "b", want: "c"},
		{name: "unless it is the only one", members: []member{dead, b}, asked: "b", want: "b"},
		{name: "by name", members: all, to: "c", asked: "c", want: "c"},
		{name: "a dead voter", members: all, to: "a", complaint: "does not answer"},
		{name: "a standby", members: all, to: "s", complaint: "is a standby"},
		{name: "an unknown name", members: all, to: "x", complaint: "x"},
		{name: "no other voter", members: []member{standby}, complaint: "no other working voter"},
	} {
		got, err := successor(tt.members, tt.to, tt.asked)
		if got.name != tt.want || (err == nil) != (tt.complaint == "") || err != nil && !strings.Contains(err.Error(), tt.complaint) {
			t.Errorf("%s: found %q, %v", tt.name, got.name, err)
		}
	}
}
