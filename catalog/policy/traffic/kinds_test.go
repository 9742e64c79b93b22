package traffic

import (
	"strings"
	"testing"
)

func TestEveryDecoderIsComplete(t *testing.T) {
	for _, d := range Decoders {
		if d.Category == 0 {
			t.Errorf("%s lacks its category", d.Kind)
		}
		if d.Kind.Decoder() != d || strings.HasPrefix(d.Kind.StoredAs(), clusterPrefix) {
			t.Errorf("the stored name of %s is ambiguous", d.Kind)
		}
		if o := Decode(Stored{Kind: d.Kind.StoredAs(), Name: "shop/a", Spec: []byte("[]")}); o.Kind != d.Kind || o.Invalid == "" {
			t.Errorf("an unreadable %s is decoded as %+v", d.Kind, o)
		}
	}
}
