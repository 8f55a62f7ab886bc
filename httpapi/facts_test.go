package httpapi

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestRefusalsHaveFacts: a page in another language needs these fields to say why a block was refused. A dry run, a write and a bulk
// request return them.
func TestRefusalsHaveFacts(t *testing.T) {
	f := newFleet(t)
	until := time.Now().Add(48 * time.Hour).UTC().Truncate(time.Second)
	f.Apply(fsm.Batch{Ops: onNode("web", "n1", "52:54:00:00:00:01", "acme", "198.51.100.7")})
	f.Apply(fsm.PutProtected{Prefix: mustPrefix(t, "192.0.2.99")})
	f.Apply(fsm.PutAccount{ID: "acme", DoNotBlockUntil: until})
	s := newServer(t, f)
	limits := f.View().Settings()
	for body, want := range map[string]wire.Facts{
		`{"target":{"prefix":"192.0.2.0/24"}}`:               {Protected: "192.0.2.99"},
		`{"target":{"account":"acme"},"reason":"unpaid"}`:    {Until: until},
		`{"target":{"vm":"web"},"reason":"unpaid"}`:          {Until: until},
		`{"target":{"prefix":"100.64.0.0/14"}}`:              {MaxVMs: limits.MaxVMs, MaxAddresses: limits.MaxAddresses},
		`{"target":{"prefix":"198.51.100.0/28"},"note":"x"}`: {Administrator: "198.51.100.7", Own: true},
	} {
		add := request{method: "POST", path: "/v1/blocks", body: body, from: "198.51.100.7:4711"}
		written := decode[wire.Problem](t, s.do(t, add), 409)
		add.path += "?dry_run=true"
		tried := decode[wire.Preview](t, s.do(t, add), 200).Would.Problem
		for _, p := range []*wire.Problem{&written, tried} {
			if p == nil || p.Facts == nil || *p.Facts != want {
				t.Errorf("%s: refused with %+v, want the facts %+v", body, p, want)
			}
		}
	}
	items, _ := bulk(t, s, "", `{"target":{"prefix":"192.0.2.0/24"}}`, 200)
	if p := items[0].Problem; p == nil || p.Facts == nil || p.Facts.Protected != "192.0.2.99" {
		t.Errorf("bulk: refused with %+v", p)
	}
	if p := decode[wire.Problem](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"nope"}}`}),
		404); p.Facts != nil {
		t.Errorf("an unknown VM has the facts %+v", p.Facts)
	}
}
