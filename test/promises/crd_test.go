package promises

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/deploy"
)

func TestObjectsOfKubernetesStay(t *testing.T) {
	text, err := deploy.Definitions()
	if err != nil {
		t.Fatal(err)
	}
	var present []string
	for part := range strings.SplitSeq(string(text), "\n---\n") {
		var definition struct {
			Metadata struct{ Name string }
			Spec     struct {
				Names    struct{ Kind string }
				Versions []struct {
					Name   string
					Served bool
				}
			}
		}
		if err := yaml.Unmarshal([]byte(part), &definition); err != nil {
			t.Fatal(err)
		}
		for _, v := range definition.Spec.Versions {
			if v.Served {
				present = append(present, definition.Metadata.Name+"/"+v.Name+": "+definition.Spec.Names.Kind)
			}
		}
	}
	List{
		Path:   "released/kubernetes.txt",
		Remedy: "go on serving that version of it beside the new one; such objects are in the clusters of users",
	}.Keep(t, present)
}
