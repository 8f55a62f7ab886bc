package httpapi

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi/wire"
)

func TestOneAnswerSaysWhetherItIsCutOff(t *testing.T) {
	f, s := liftLab(t)
	want := func(after string, texts ...string) {
		t.Helper()
		for i, query := range []string{"vm=web", "account=acct-1", "address=203.0.113.7", "address=198.51.100.9"}[:len(texts)] {
			r := decode[wire.Restriction](t, s.do(t, request{method: "GET", path: "/v1/restriction?" + query}), 200)
			if got := string(r.Verdict) + ", " + r.Text(); !strings.HasPrefix(got, texts[i]) {
				t.Errorf("%s: %s is %q, want %q", after, query, got, texts[i])
			}
		}
	}
	lift := func(id string) wire.Block {
		return decode[wire.Block](t, s.do(t, request{method: "DELETE", path: "/v1/blocks/" + id}), 200)
	}
	want("at first", "online", "online", "online", "online")
	later := block(t, s, `{"target":{"account":"acct-1"},"starts_at":"2099-01-01T00:00:00Z"}`)
	want("a block for later", "planned, online; "+later+" will apply from ", "planned", "planned", "online")
	lift(later)

	mail := block(t, s, `{"target":{"vm":"web"},"kind":"ports","direction":"out","ports":[{"protocol":"tcp","from":25}],"reason":"abuse"}`)
	want("mail closed", "restricted, restricted by "+mail+": mail out closed",
		"restricted, restricted by "+mail+": 203.0.113.7 mail", "restricted")
	unpaid := block(t, s, `{"target":{"account":"acct-1"},"reason":"unpaid"}`)
	block(t, s, `{"target":{"prefix":"198.51.100.0/24"}}`)
	want("unpaid", "cut_off", "cut_off", "cut_off", "cut_off")
	if paid := lift(unpaid); len(paid.StillBlocked) > 0 || paid.Restriction.Verdict != wire.VerdictRestricted {
		t.Errorf("after the payment, with only mail closed: %+v, %+v", paid.StillBlocked, paid.Restriction)
	}
	lift(mail)
	f.Set(func() { f.Peers["n3"].Down, f.Peers["n3"].Alive = true, false })
	want("its node is away", "uncertain, meant to be not blocked; not certain because of n3", "uncertain", "uncertain", "cut_off")
	for _, query := range []string{"", "vm=web&account=acct-1", "address=203.0.113.0/24"} {
		decode[wire.Problem](t, s.do(t, request{method: "GET", path: "/v1/restriction?" + query}), 422)
	}
	decode[wire.Problem](t, s.do(t, request{method: "GET", path: "/v1/restriction?account=acct-l"}), 404)
}

func TestABlockOnAnAttackerInTheWrongDirectionWarns(t *testing.T) {
	_, s := liftLab(t)
	for address, want := range map[string]wire.WarningCode{"198.51.100.9": wire.WarnWrongWay, "203.0.113.7": ""} {
		body := `{"target":{"prefix":"` + address + `"},"direction":"in","reason":"attack"}`
		if b := decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: body}), 201); b.WarningCode != want {
			t.Errorf("%s: %q", address, b.Warning)
		}
	}
}
