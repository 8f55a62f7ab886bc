package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestAccounts(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "acct-42"})
	s := newServer(t, f)
	put := func(body string, header ...string) request {
		q := request{method: "PUT", path: "/v1/accounts/acct-42", body: body, header: map[string]string{}}
		for i := 0; i < len(header); i += 2 {
			q.header[header[i]] = header[i+1]
		}
		return q
	}
	get := request{method: "GET", path: "/v1/accounts/acct-42"}
	if a := decode[wire.Account](t, s.do(t, get), 200); a.VMs != 1 || a.Revision != 0 || a.Blocks == nil {
		t.Errorf("%+v", a)
	}
	refused(t, s, request{method: "GET", path: "/v1/accounts/acct-7"}, 404, wire.CodeNotFound)
	a := decode[wire.Account](t, s.do(t, put(`{"do_not_block_until":"2090-01-01T00:00:00+01:00","note":"pays on Friday"}`)), 200)
	if a.Note != "pays on Friday" || a.DoNotBlockUntil.Format(time.RFC3339) != "2089-12-31T23:00:00Z" || a.Actor != "token:root" {
		t.Errorf("%+v", a)
	}
	refused(t, s, put(`{"note":"x"}`, "If-Match", api.ETag(a.Revision-1)), 412, wire.CodeRevision)
	refused(t, s, put(`{"do_not_block_until":"2400-01-01T00:00:00Z"}`), 422, wire.CodeInvalid)
	refused(t, s, request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"vm-1"},"reason":"unpaid"}`}, 409, wire.CodeDoNotBlock)

	// An operator may write the note, and only that.
	as := func(q request) request { q.token = operatorToken; return q }
	refused(t, s, as(put(`{"note":"x"}`)), 403, wire.CodeForbidden)
	decode[wire.Account](t, s.do(t, as(put(`{"note":"x","do_not_block_until":"2089-12-31T23:00:00Z"}`))), 200)
	refused(t, s, as(request{method: "PUT", path: "/v1/vms/vm-1", body: `{"do_not_block_until":"2090-01-01T00:00:00Z"}`}),
		403, wire.CodeForbidden)
	decode[wire.VM](t, s.do(t, request{method: "PUT", path: "/v1/vms/vm-1", body: `{"do_not_block_until":"2090-01-01T00:00:00Z"}`}), 200)
	refused(t, s, as(request{method: "PUT", path: "/v1/vms/vm-1", body: `{"owner":"bob"}`}), 403, wire.CodeForbidden)

	if page := decode[wire.CountedPage[wire.Account]](t, s.do(t, request{method: "GET", path: "/v1/accounts"}), 200); len(page.Items) != 1 {
		t.Errorf("%+v", page)
	}
	if a := decode[wire.Account](t, s.do(t, put(`{}`)), 200); a.Revision != 0 {
		t.Errorf("%+v", a)
	}
	if page := decode[wire.CountedPage[wire.Account]](t, s.do(t, request{method: "GET", path: "/v1/accounts"}), 200); len(page.Items) != 0 {
		t.Errorf("%+v", page)
	}
}

func TestSettings(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f)
	get := request{method: "GET", path: "/v1/settings"}
	res := s.do(t, get)
	if st := decode[wire.Settings](t, res, 200); st.MaxVMs != 100 || st.MaxAddresses != 65536 || st.Revision != 0 ||
		res.Header.Get("ETag") != "" {
		t.Errorf("%+v", st)
	}
	put := request{method: "PUT", path: "/v1/settings",
		body: `{"max_vms":5,"max_addresses":256,"redirect":{"title":"Hold","text":"a\nb","link":"https://pay.example/"}}`}
	st := decode[wire.Settings](t, s.do(t, put), 200)
	if got := decode[wire.Settings](t, s.do(t, get), 200); got != st || got.Redirect.Text != "a\nb" || got.MaxVMs != 5 {
		t.Errorf("%+v", got)
	}
	// A request may leave out min_list_share. Then it keeps its value.
	if st.MinListShare != 50 {
		t.Errorf("the share of a new fleet is %d", st.MinListShare)
	}
	const settings = `{"max_vms":5,"max_addresses":256,"redirect":{"title":"","text":"","link":""}`
	for _, c := range []struct {
		share string
		want  uint32
	}{{`,"min_list_share":80}`, 80}, {`}`, 80}, {`,"min_list_share":50}`, 50}, {`}`, 50}} {
		put.body = settings + c.share
		if st := decode[wire.Settings](t, s.do(t, put), 200); st.MinListShare != c.want {
			t.Errorf("%s: the share is %d, want %d", c.share, st.MinListShare, c.want)
		}
	}
	if stored := f.View().Settings().MinListShare; stored != 0 {
		t.Errorf("the default is written as %d, want 0", stored)
	}
	for body, location := range map[string]string{
		`{"max_vms":5}`:                     "body",
		settings + `,"min_list_share":101}`: "body.min_list_share",
		`{"max_vms":-5,"max_addresses":256,"redirect":{"title":"","text":"","link":""}}`:            "body.max_vms",
		`{"max_vms":5,"max_addresses":256,"redirect":{"title":"","text":"","link":"javascript:x"}}`: "body.redirect.link",
		`{"max_vms":5,"max_addresses":256,"redirect":{"title":"","text":"","link":"","css":""}}`:    "body.redirect.css",
	} {
		put.body = body
		if p := refused(t, s, put, 422, wire.CodeInvalid); !strings.HasPrefix(p.Errors[0].Location, location) {
			t.Errorf("%s: %+v", body, p.Errors)
		}
	}
	refused(t, s, request{method: "POST", path: "/v1/blocks", body: `{"target":{"prefix":"198.51.0.0/16"}}`}, 409, wire.CodeTooMany)
}

func TestProtectedVMs(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	s := newServer(t, f)
	g := decode[wire.Guard](t, s.do(t, request{method: "POST", path: "/v1/guards", body: `{"vm":"web","note":"shop"}`}), 201)
	if g.VM != "vm-1" || g.Prefix != "" {
		t.Errorf("%+v", g)
	}
	add(t, s, `{"target":{"prefix":"203.0.113.9"}}`)
	refused(t, s, request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"web"}}`}, 409, wire.CodeGuardConflict)
	refused(t, s, request{method: "POST", path: "/v1/guards", body: `{"vm":"nope"}`}, 404, wire.CodeVMNotFound)
	refused(t, s, request{method: "POST", path: "/v1/guards", body: `{}`}, 422, wire.CodeInvalid)
	refused(t, s, request{method: "POST", path: "/v1/guards", body: `{"vm":"web","prefix":"10.0.0.1"}`}, 422, wire.CodeInvalid)
	// The addresses of a protected VM can't be blocked, so only an admin may choose them.
	declare := request{method: "PUT", path: "/v1/vms/vm-1", body: `{"name":"web","addresses":["10.0.0.0/8"]}`, token: operatorToken}
	if p := refused(t, s, declare, 403, wire.CodeForbidden); p.Errors[0].Location != "body.addresses" {
		t.Errorf("%+v", p)
	}
	declare.token = ""
	decode[wire.VM](t, s.do(t, declare), 200)
	refused(t, s, request{method: "PUT", path: "/v1/vms/vm-1", body: `{"name":"web"}`, token: operatorToken}, 403, wire.CodeForbidden)
	decode[wire.VM](t, s.do(t, request{method: "PUT", path: "/v1/vms/vm-1", body: `{"name":"shop","addresses":["10.0.0.0/8"]}`,
		token: operatorToken}), 200)
	declare.body = `{"name":"web","addresses":["203.0.113.0/24"]}`
	refused(t, s, declare, 409, wire.CodeGuardConflict)
	decode[wire.VM](t, s.do(t, request{method: "PUT", path: "/v1/vms/vm-1", body: `{"name":"web"}`}), 200)
	f.Apply(fsm.PutProtected{Prefix: mustPrefix(t, "198.51.100.0/24")})
	for _, all := range []string{"", "&all=true"} {
		var got []string
		for next := ""; ; {
			page := decode[wire.Page[wire.Guard]](t, s.do(t, request{method: "GET", path: "/v1/guards?limit=1" + all + "&cursor=" + next}), 200)
			for _, g := range page.Items {
				got = append(got, g.Prefix+g.VM)
			}
			if page.Next == nil {
				break
			}
			next = *page.Next
		}
		if !slices.Contains(got, "vm-1") || !slices.Contains(got, "198.51.100.0/24") ||
			len(got) != len(slices.Compact(slices.Sorted(slices.Values(got)))) {
			t.Errorf("%q: %v", all, got)
		}
	}
	// The next page is complete, even if the last guard of the page before is removed.
	first := decode[wire.Page[wire.Guard]](t, s.do(t, request{method: "GET", path: "/v1/guards?limit=1"}), 200)
	s.do(t, request{method: "DELETE", path: "/v1/guards/" + first.Items[0].Prefix})
	next := decode[wire.Page[wire.Guard]](t, s.do(t, request{method: "GET", path: "/v1/guards?cursor=" + *first.Next}), 200)
	if len(next.Items) != 1 || next.Items[0].VM != "vm-1" {
		t.Errorf("after %s: %+v", first.Items[0].Prefix, next.Items)
	}
	if res := s.do(t, request{method: "DELETE", path: "/v1/guards/vm/web"}); res.StatusCode != http.StatusNoContent {
		t.Errorf("%d", res.StatusCode)
	}
	refused(t, s, request{method: "DELETE", path: "/v1/guards/vm/web"}, 404, wire.CodeNotFound)
}

func TestAllAccountsAreListedInPages(t *testing.T) {
	f := newFleet(t)
	for vm, owner := range map[string]string{"vm-1": "ann", "vm-2": "ann", "vm-3": "ann-2", "vm-4": "Zoe", "vm-5": "carl"} {
		f.Apply(fsm.DeclareVM{ID: vm, Owner: owner})
	}
	f.Apply(fsm.PutAccount{ID: "bob", Note: "has no VM"})
	f.Apply(fsm.PutAccount{ID: "carl", Note: "has one"})
	s := newServer(t, f)
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-3"}})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "bob"}})
	for query, want := range map[string]string{
		"": "bob carl", "all=true": "Zoe ann ann-2 bob carl", "all=true&search=O": "Zoe bob",
		"all=true&blocked=true": "ann-2 bob", "all=true&blocked=false&order=desc": "carl ann Zoe",
		"all=true&sort=vms&order=desc": "ann carl ann-2 Zoe bob",
	} {
		var ids []string
		for cursor := new(""); cursor != nil; {
			page := decode[wire.CountedPage[wire.Account]](t, s.do(t, request{method: "GET", path: "/v1/accounts?limit=2&" + query + "&cursor=" +
				*cursor}), 200)
			for _, a := range page.Items {
				ids = append(ids, a.ID)
			}
			if page.Total != len(strings.Fields(want)) {
				t.Errorf("%q: the total is %d", query, page.Total)
			}
			cursor = page.Next
		}
		if got := strings.Join(ids, " "); got != want {
			t.Errorf("%q: %s, want %s", query, got, want)
		}
	}
}
