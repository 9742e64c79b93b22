package docs_test

import (
	"strings"
	"testing"

	"github.com/federator/federator/convert/istio"
	"github.com/federator/federator/test/support/manual"
)

func TestTheReferenceOfIstiosFieldsIsCurrent(t *testing.T) {
	for _, kind := range istio.Kinds() {
		table := manual.Header("in", "field", "result")
		for _, row := range kind.Rows {
			result := row.Becomes
			switch {
			case row.NoEffect:
				result = "Not needed."
			case row.Becomes == "":
				result = "**Not converted:** " + row.Advice + "."
			case row.Advice != "":
				result += " " + manual.Sentence(row.Advice)
			}
			under := ""
			if row.Under != "" {
				under = "`" + row.Under + "`"
			}
			table += manual.Row(under, "`"+strings.ReplaceAll(row.Fields, " ", "`, `")+"`", result)
		}
		manual.Generated(t, "reference/conversion.md", kind.Name, table, *update)
	}
}
