package signals

import (
	"os"
	"strings"
	"testing"
)

func TestTheManualHasEveryCause(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/signals.md")
	if err != nil {
		t.Fatal(err)
	}
	for cause := range meanings {
		if !strings.Contains(string(page), "`"+string(cause)+"`") {
			t.Errorf("docs/reference/signals.md lacks the cause %s", cause)
		}
	}
}
