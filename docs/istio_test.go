package docs_test

import (
	"strings"
	"testing"

	"github.com/federator/federator/convert/istio"
	"github.com/federator/federator/test/support/manual"
)

// The page has no advice for a field that is not converted, because the converter's warning gives it.
func TestTheReferenceOfIstiosFieldsIsCurrent(t *testing.T) {
	for _, kind := range istio.Kinds() {
		text := manual.Header("field", "result")
		var notConverted, notNeeded []string
		for _, row := range kind.Rows {
			prefix := "`"
			if row.Under != "" {
				prefix += row.Under + "."
			}
			fields := prefix + strings.ReplaceAll(row.Fields, " ", "`, `") + "`"
			switch {
			case row.NoEffect:
				notNeeded = append(notNeeded, fields)
			case row.Becomes == "":
				notConverted = append(notConverted, fields)
			default:
				text += manual.Row(fields, row.Becomes+" "+manual.Sentence(row.Advice))
			}
		}
		if len(notConverted) > 0 {
			text += manual.Row(strings.Join(notConverted, "; "), "**Not converted.**")
		}
		if len(notNeeded) > 0 {
			text += manual.Row(strings.Join(notNeeded, "; "), "Not needed.")
		}
		manual.Generated(t, "reference/conversion.md", kind.Name, text, *update)
	}
}
