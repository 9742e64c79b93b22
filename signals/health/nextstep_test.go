package health

import (
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestNoStepResolvesAGatewayAsAService(t *testing.T) {
	edge := Destination{Name: catalog.ServiceName{Namespace: "shop", Name: "edge"}, Gateway: true}
	for cause := range nextSteps {
		if step := nextStep(edge, Outcome{Cause: cause}); strings.Contains(step, "resolve shop/edge") {
			t.Errorf("%s: %s", cause, step)
		}
	}
}
