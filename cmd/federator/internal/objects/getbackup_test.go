package objects

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/must"
)

func TestGetFromBackup(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	a.succeeds(everyKind(a)+policyOf("shop/deleted"), "apply -f -")
	a.succeeds(noStdin, "delete policy shop/deleted")
	a.store("rollout", "shop/cart", map[string]string{"service": "cart", "to": "cart-v2"})
	a.store(catalog.KindActiveBackend, "shop/cart", canary.Active{Service: inShop("cart"), Backend: inShop("cart-v2"), Rollout: "c-3", Sequence: 3})
	want := a.succeeds(noStdin, "get all -o yaml", "X-Probe", "Finished")

	var plain, sealed bytes.Buffer
	must.Get(a.node.Backup(t.Context(), &plain))
	key := must.Get(identity.NewSealKey())
	w := must.Get(identity.SealTo(&sealed, key.Recipient()))
	must.Get(w.Write(plain.Bytes()))
	must.OK(t, w.Close())
	digest := sha256.Sum256(sealed.Bytes())
	sealed.Write(digest[:])
	write := func(content string) string {
		path := filepath.Join(t.TempDir(), "file")
		must.OK(t, os.WriteFile(path, []byte(content), 0o600))
		return path
	}
	from := func(format int, state []byte) string {
		return " --from-backup " + write(fmt.Sprintf("{\"format\":%d,\"region\":\"us-west\"}\n%s", format, state))
	}
	backup, withKey := from(2, sealed.Bytes()), " --key-file "+write(key.Secret())

	a.socket = "/no/agent"
	for _, flags := range []string{backup + withKey, from(1, plain.Bytes())} {
		if diff := cmp.Diff(want, a.succeeds(noStdin, "get"+flags)); diff != "" {
			t.Errorf("expected what get prints, with%s:\n%s", flags, diff)
		}
	}
	newAgent(t, builtin.Kinds()).succeeds(a.succeeds(noStdin, "get -o json"+backup+withKey), "apply -f -", "staticservice/shop/web created")
	if got := a.succeeds(noStdin, "get policies -n shop -o name"+backup+withKey); got != "resolutionpolicy/shop/checkout\n" {
		t.Errorf("expected the only policy of the namespace, found:\n%s", got)
	}
	a.succeeds(noStdin, "get staticservice shop/db -o text"+backup+withKey, "CLUSTER", "west-1")

	a.fails(noStdin, "get policy shop/deleted"+backup+withKey, "does not exist", "federator get resolutionpolicies"+backup+withKey)
	a.fails(noStdin, "get"+backup+" --key-file "+write(""), "has no secret key")
	a.fails(noStdin, "get"+backup+" --key-file "+write("# public key: "+key.Recipient()+"\n"), "has no secret key")
	a.fails(noStdin, "get --from-backup "+write(""), "the file is empty")
	a.fails(noStdin, "get --from-backup "+write(`{"format":2`), "cut short")
	a.fails(noStdin, "get --from-backup .", "backup: read .: is a directory")
	a.fails(noStdin, "get"+backup, "the backup is encrypted; pass --key-file")
	a.fails(noStdin, "get"+backup+" --key-file "+write(must.Get(identity.NewSealKey()).Secret()), "pass --key-file with the recovery key")
	a.fails(noStdin, "get"+from(2, sealed.Bytes()[:500])+withKey, "damaged or incomplete")
	a.fails(noStdin, "get all"+withKey, "--from-backup")
}
