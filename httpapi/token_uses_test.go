package httpapi

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestBoundTokens: a token works from its networks alone, also through a proxy that is trusted, and a caller can't make up an address.
func TestBoundTokens(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f, func(o *api.Options) { o.Proxies = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/30")} })
	made := decode[wire.NewToken](t,
		s.do(t, request{method: "POST", path: "/v1/tokens", body: `{"name":"ci","scope":"viewer","from":["203.0.113.0/24","2001:db8::7"]}`}), 201)
	if strings.Join(made.From, " ") != "203.0.113.0/24 2001:db8::7/128" {
		t.Errorf("made %+v", made)
	}
	refused(t, s, request{method: "POST", path: "/v1/tokens", body: `{"name":"x","scope":"viewer","from":["203.0.113.1/24"]}`}, 422,
		wire.CodeInvalid)
	p := decode[wire.Problem](t, s.do(t, request{path: "/v1/blocks", token: made.Secret, from: "198.51.100.7:1"}), 403)
	if want := "the token ci may be used from 203.0.113.0/24, 2001:db8::7/128, not from 198.51.100.7"; p.Detail != want {
		t.Errorf("the refusal says %q", p.Detail)
	}
	for _, c := range []struct {
		from, forwarded string
		ok              bool
	}{
		{"203.0.113.9:1", "", true},
		{"[2001:db8::7]:1", "", true},
		{"[::ffff:203.0.113.9]:1", "", true},
		{"198.51.100.1:1", "", false},
		{"198.51.100.1:1", "203.0.113.9", false}, // the sender is not a trusted proxy
		{"10.0.0.1:1", "", false},
		{"10.0.0.1:1", "203.0.113.9", true},
		{"10.0.0.1:1", "203.0.113.9:51234", true},
		{"10.0.0.1:1", "[2001:db8::7]:443", true},
		{"10.0.0.1:1", "203.0.113.9, 198.51.100.1", false}, // the first one was sent by the caller
		{"10.0.0.1:1", "203.0.113.9, 10.0.0.2", true},      // two proxies
		{"10.0.0.1:1", "203.0.113.9, nonsense", false},
	} {
		q := request{path: "/v1/blocks", token: made.Secret, from: c.from, header: map[string]string{}}
		if c.forwarded != "" {
			q.header["X-Forwarded-For"] = c.forwarded
		}
		res := s.do(t, q)
		if (res.StatusCode == http.StatusOK) != c.ok {
			t.Errorf("%+v: %d", c, res.StatusCode)
		}
	}
	counted := 0
	for of, n := range s.shared.Denials.Counts {
		if of.Actor == "token:ci" && of.From == "198.51.100.1" {
			counted += n
		}
	}
	if counted != 3 {
		t.Errorf("%d refusals from there are counted: %+v", counted, s.shared.Denials.Counts)
	}
}

// TestUsesOfTokensAreSeldomWritten: the use of a token is recorded once a day and, if the address has changed, at most once an hour.
// A token with several addresses has one more record for each of them.
func TestUsesOfTokensAreSeldomWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		s := newServer(t, f)
		text, hash := api.NewToken()
		f.Apply(fsm.CreateToken{Name: "ci", Scope: fsm.ScopeViewer, Hash: hash})
		writes := func(from string, times int) int {
			t.Helper()
			before := len(f.Proposals())
			for range times {
				decode[wire.Page[wire.Block]](t, s.do(t, request{path: "/v1/blocks", token: text, from: from}), 200)
				synctest.Wait()
			}
			return len(f.Proposals()) - before
		}
		if n := writes("192.0.2.1:1", 10); n != 1 {
			t.Errorf("%d writes for the first use", n)
		}
		if n := writes("192.0.2.2:1", 10); n != 2 {
			t.Errorf("%d writes for another address at once", n)
		}
		time.Sleep(61 * time.Minute)
		if n := writes("192.0.2.2:1", 10); n != 1 {
			t.Errorf("%d writes for another address an hour later", n)
		}
		time.Sleep(24 * time.Hour)
		if n := writes("192.0.2.2:1", 10); n != 1 {
			t.Errorf("%d writes on the next day", n)
		}
		for _, x := range decode[wire.Page[wire.Token]](t, s.do(t, request{path: "/v1/tokens"}), 200).Items {
			if x.Name == "ci" && (x.LastFrom != "192.0.2.2" || time.Since(x.LastUsed) > time.Minute) {
				t.Errorf("the token is %+v", x)
			}
		}
	})
}

func TestALoginWorksWhileAnOldMemberHoldsTheFormatBack(t *testing.T) {
	const old = fsm.Floor - 1
	f := apitest.NewUpgraded(t, old)
	f.Admit("n2")
	f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: old}})
	f.Apply(fsm.PutUser{Name: "ann", Scope: fsm.ScopeAdmin, Password: walkPassword()})
	s := newServer(t, f)
	for _, finished := range []bool{false, true} {
		if finished {
			f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format}})
			f.Apply(fsm.FinishUpgrade{Format: fsm.Format})
		}
		decode[wire.Whoami](t, newBrowser(s).login(t, "ann", rightPassword), 200)
		st := decode[wire.Status](t, s.do(t, request{path: "/v1/status"}), 200)
		if waits := st.Upgrade != nil && st.Upgrade.State == wire.UpgradeRolling; waits == finished {
			t.Errorf("finished: %t, and the status has %+v", finished, st.Upgrade)
		}
		if f.View().Format() != fsm.Format && finished || f.View().Format() != old && !finished {
			t.Errorf("finished: %t, and the log has format %d", finished, f.View().Format())
		}
	}
}

// TestSettingsBoundSessions: shorter times also hold for sessions that began before.
func TestSettingsBoundSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withUser(t, "ann", fsm.ScopeViewer)
		s := newServer(t, f)
		b := newBrowser(s)
		status := func() int {
			defer synctest.Wait()
			return b.do(t, "GET", "/v1/whoami", "").StatusCode
		}
		set := func(idle, lifetime time.Duration) {
			settings := fsm.DefaultSettings()
			settings.SessionIdle, settings.SessionLifetime = idle, lifetime
			f.Apply(fsm.PutSettings{Settings: settings})
		}
		b.login(t, "ann", rightPassword)
		time.Sleep(20 * time.Minute)
		if status() != 200 {
			t.Error("the default ends a session after 20 minutes")
		}
		time.Sleep(14 * time.Minute)
		set(15*time.Minute, 0)
		b.header = map[string]string{api.UnattendedHeader: "1"} // requests of an unattended page do not keep the session alive
		if status() != 200 {
			t.Error("a session ended after 14 minutes without use, want 15")
		}
		time.Sleep(2 * time.Minute)
		if status() != 401 {
			t.Error("a session that began before outlives 15 minutes without use")
		}
		b.header = nil
		b.login(t, "ann", rightPassword)
		set(0, time.Hour)
		for range 5 {
			time.Sleep(13 * time.Minute)
			status()
		}
		if status() != 401 {
			t.Error("a session in use outlives the longest time")
		}
	})
}
