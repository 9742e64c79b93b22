package docs_test

import (
	"strings"
	"testing"

	"github.com/federator/federator/convert/istio"
	"github.com/federator/federator/test/support/manual"
)

// The page has no advice for a field that is not converted, because the converter's warning gives it. It leaves out the fields
// that need no equivalent.
func TestTheReferenceOfIstiosFieldsIsCurrent(t *testing.T) {
	for _, kind := range istio.Kinds() {
		text := ""
		var notConverted []string
		for _, row := range kind.Rows {
			prefix := "`"
			if row.Under != "" {
				prefix += row.Under + "."
			}
			fields := prefix + strings.ReplaceAll(row.Fields, " ", "`, `") + "`"
			switch {
			case row.NoEffect:
			case row.Becomes == "":
				notConverted = append(notConverted, fields)
			default:
				text += manual.Item(fields, row.Becomes+" "+manual.Sentence(row.Advice))
			}
		}
		if len(notConverted) > 0 {
			text += manual.Item("**Not converted**", strings.Join(notConverted, "; ")+".")
		}
		manual.Generated(t, "reference/conversion.md", kind.Name, text, *update)
	}
}
