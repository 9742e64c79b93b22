package acme

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// openVault has keys that never change.
type openVault struct {
	Vault
	keys []key
}

func (v openVault) Open() ([]byte, uint64, error) {
	content, err := json.Marshal(v.keys)
	return content, 1, err
}

// RFC 8945, section 5.2.3: the client must be able to verify the response with its own clock, and learn the server's.
func TestBADTIMEHasTheTimesOfBothSides(t *testing.T) {
	const name = "acme.shop.west"
	secret := make([]byte, secretBytes)
	s := New(Config{Vault: openVault{keys: []key{{Name: name, Secret: secret}}}, Log: slog.New(slog.DiscardHandler)})
	packets, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	connections, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error)
	go func() { served <- s.serveOn(ctx, packets, connections) }()
	defer func() {
		stop()
		<-served
	}()

	began := time.Now().Unix()
	request := new(dns.Msg).SetUpdate(zone+".").SetTsig(name+".", dns.HmacSHA256, 100, began-900)
	client := dns.Client{Net: "tcp", Timeout: time.Minute, TsigSecret: map[string]string{name + ".": base64.StdEncoding.EncodeToString(secret)}}
	reply, _, err := client.Exchange(request, connections.Addr().String())
	if reply == nil || reply.IsTsig() == nil {
		t.Fatalf("expected a signed response, found %v and %v", reply, err)
	}
	signature := reply.IsTsig()
	if signature.Error != dns.RcodeBadTime || int64(signature.TimeSigned) != began-900 || signature.Fudge != 100 || signature.MAC == "" {
		t.Errorf("expected BADTIME, signed with the client's time and fudge, found %v", signature)
	}
	if at, _ := strconv.ParseInt(signature.OtherData, 16, 64); signature.OtherLen != 6 || at < began || at > time.Now().Unix() {
		t.Errorf("expected the server's time in 6 bytes, found %q", signature.OtherData)
	}
}
