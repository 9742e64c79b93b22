package health

import (
	"reflect"
	"regexp"
	"testing"
)

func TestCommandsAreFoundInAdvice(t *testing.T) {
	status := Command{Line: "federator status"}
	for advice, want := range map[string][]Command{
		"wait":                                    nil,
		"upgrade federator in these clients":      nil,
		"see: federator status. Then wait":        {status},
		"run federator status to see the regions": {status},
		// Without its name, the command would remove the replica that is asked.
		"only if it is lost, run federator leave a":             {status, {"federator leave a", true}},
		"federator status; federator evacuate x --force":        {status, {"federator evacuate x --force", true}},
		"run federator endpoints a/b $(reboot) c":               {{"federator endpoints a/b", false}},
		"kubectl -n a scale statefulset federator --replicas=3": {{"kubectl -n a scale statefulset federator --replicas=3", false}},
	} {
		if found := Commands(advice); !reflect.DeepEqual(found, want) {
			t.Errorf("%q: expected %v, found %v", advice, want, found)
		}
	}
}

func FuzzCommands(f *testing.F) {
	f.Add("run federator svid trust | kubectl -n NAMESPACE apply -f - now; or federator leave `id`")
	plain := regexp.MustCompile(`^(federator svid trust \| )?(federator|kubectl)[\w ./:,=@-]*$`)
	f.Fuzz(func(t *testing.T, advice string) {
		for i, c := range Commands(advice) {
			if !plain.MatchString(c.Line) || i == 0 && c.Destructive {
				t.Errorf("command %d is %v", i, c)
			}
		}
	})
}
