package lease

import (
	"bytes"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/peering/port"
)

func valid() Registration {
	return Registration{
		Service: catalog.ServiceName{Namespace: "shop", Name: "checkout"},
		Address: netip.MustParseAddr("10.0.0.7"),
		Ports:   []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 8080}, {Name: "dns", Protocol: catalog.UDP, Number: 53}},
		Health:  catalog.Healthy,
	}
}

func TestThePeerPortServesThisProtocol(t *testing.T) {
	if ALPN != port.Lease {
		t.Errorf("the port serves %s", port.Lease)
	}
}

func TestInvalidRegistrationsAreRefused(t *testing.T) {
	if err := ValidateAll([]Registration{valid()}); err != nil || valid().Key().String() != "shop/checkout at 10.0.0.7:53" {
		t.Fatal(valid().Key(), err)
	}
	for words, change := range map[string]func(*Registration){
		"namespace":            func(r *Registration) { r.Service.Namespace = "Shop" },
		"224.0.0.1":            func(r *Registration) { r.Address = netip.MustParseAddr("224.0.0.1") },
		"::ffff:10.0.0.7":      func(r *Registration) { r.Address = netip.MustParseAddr("::ffff:10.0.0.7") },
		"unicast":              func(r *Registration) { r.Address = netip.Addr{} },
		"1 to 16 ports":        func(r *Registration) { r.Ports = nil },
		"each needs a name":    func(r *Registration) { r.Ports[0].Name = "" },
		"given twice":          func(r *Registration) { r.Ports[1].Name = "http" },
		"with a letter":        func(r *Registration) { r.Ports[1].Name = "53" },
		"from 1 to 65535":      func(r *Registration) { r.Ports[1].Number = 0 },
		"TCP, UDP or SCTP":     func(r *Registration) { r.Ports[1].Protocol = "tcp" },
		"appProtocol":          func(r *Registration) { r.Ports[1].AppProtocol = "a\x1b" },
		"zone":                 func(r *Registration) { r.Zone = "a.b" },
		"weight":               func(r *Registration) { r.Weight = 65536 },
		"service account":      func(r *Registration) { r.Sidecar = "*" },
		"expected healthy":     func(r *Registration) { r.Health = catalog.Unknown },
		"is registered twice":  func(r *Registration) { r.Zone = "other" },
		"are both TCP 8080":    func(r *Registration) { r.Ports[1] = catalog.Port{Name: "b", Protocol: catalog.TCP, Number: 8080} },
		"expected 1 to 16 por": func(r *Registration) { r.Ports = make([]catalog.Port, MaxPorts+1) },
	} {
		r := valid()
		change(&r)
		if err := ValidateAll([]Registration{r, valid()}); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("expected an error with %q, found %v", words, err)
		}
	}
}

func TestAFrameAboveTheLimitIsRefusedUnread(t *testing.T) {
	from := bytes.NewReader([]byte{0, 0, 0x10, 1, '{'})
	if _, err := (&Reader{From: from}).Read(new(Hello), MaxHello); err == nil || from.Len() != 1 {
		t.Errorf("got %v, with %d bytes left", err, from.Len())
	}
}

func TestARenewalAllocatesNothing(t *testing.T) {
	r, update := &Reader{From: bytes.NewReader(make([]byte, 1000*headerSize))}, new(Update)
	allocations := testing.AllocsPerRun(100, func() {
		if isUpdate, err := r.Read(update, MaxFrame); isUpdate || err != nil {
			t.Fatal(isUpdate, err)
		}
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestANewScheduleNeverCostsARenewal(t *testing.T) {
	due := time.Unix(1000, 0)
	for offset := -RenewEvery; offset <= RenewEvery; offset += 10 * time.Millisecond {
		slot := due.Add(offset)
		if next := realign(due, slot); next.Sub(due) > RenewEvery/10 || slot.Sub(next)%RenewEvery != 0 {
			t.Errorf("a slot at %v moves the renewal by %v", offset, next.Sub(due))
		}
	}
}

// FuzzUpdate checks that the registrations of a valid update survive another trip.
func FuzzUpdate(f *testing.F) {
	var seed bytes.Buffer
	if err := Write(&seed, Update{Seq: 1, Registrations: []Registration{valid()}, Withdrawn: []Key{valid().Key()}}); err != nil {
		f.Fatal(err)
	}
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, frame []byte) {
		_, _ = (&Reader{From: bytes.NewReader(frame)}).Read(new(Hello), MaxHello)
		_, _ = (&Reader{From: bytes.NewReader(frame)}).Read(new(Report), MaxFrame)
		var first, second Update
		_, err := (&Reader{From: bytes.NewReader(frame)}).Read(&first, MaxFrame)
		if err != nil || len(first.Registrations) == 0 || ValidateAll(first.Registrations) != nil {
			return
		}
		var again bytes.Buffer
		if err := Write(&again, Update{Registrations: first.Registrations}); err != nil {
			t.Fatal(err)
		}
		if _, err := (&Reader{From: &again}).Read(&second, again.Len()); err != nil || !reflect.DeepEqual(first.Registrations, second.Registrations) {
			t.Fatalf("%+v became %+v: %v", first, second, err)
		}
	})
}
