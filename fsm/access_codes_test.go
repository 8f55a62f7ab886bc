package fsm

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// TestCodes: a user who has set up one-time codes needs a new one for each login. No node accepts a code that was used before.
func TestCodes(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	u := log.ok(t, PutUser{Name: "ann", Scope: ScopeAdmin, Password: testPassword}).User
	first := log.ok(t, session("s0", "ann", u.Revision, s)).Session
	if first.Factor != "" {
		t.Errorf("without codes the login shows %q", first.Factor)
	}
	log.refused(t, PutCodes{User: "ann", Secret: []byte("in clear"), Code: "123456"}, CodeUnsupported, "secret")
	log.refused(t, PutCodes{User: "bob", Sealed: []byte{1}, Step: 100}, CodeNotFound, "user")
	u = log.ok(t, PutCodes{User: "ann", Sealed: []byte{1}, Step: 100, Recovery: [][32]byte{{1}, {2}}}).User
	if u.Codes.Since.IsZero() || u.Codes.Sealed != nil || u.Codes.Recovery != nil {
		t.Errorf("the result has %+v", u.Codes)
	}
	n := 0
	login := func(change func(*CreateSession)) CreateSession {
		n++
		op := session(string(rune('a'+n)), "ann", u.Revision, s)
		change(&op)
		return op
	}
	step := func(n uint64) CreateSession { return login(func(op *CreateSession) { op.Step = n }) }
	recovery := func(b byte) CreateSession { return login(func(op *CreateSession) { op.Recovery = [32]byte{b} }) }
	log.refused(t, step(0), CodeInvalid, "code")
	log.refused(t, login(func(op *CreateSession) { op.Code = "123456" }), CodeUnsupported, "code")
	log.refused(t, step(100), CodeInvalid, "code") // the code of step 100 was used when the codes were set up
	if got := log.ok(t, step(101)).Session.Factor; got != FactorCode {
		t.Errorf("the session says %q", got)
	}
	log.refused(t, step(101), CodeInvalid, "code")
	log.refused(t, step(99), CodeInvalid, "code")
	log.ok(t, step(102))
	log.refused(t, recovery(9), CodeInvalid, "code")
	if got := log.ok(t, recovery(2)).Session.Factor; got != FactorRecovery {
		t.Errorf("the session says %q", got)
	}
	log.refused(t, recovery(2), CodeInvalid, "code")
	log.ok(t, recovery(1))
	// Once the codes are removed, the password is enough again. The removal ends all sessions of the user.
	u = log.ok(t, PutCodes{User: "ann"}).User
	for range table.Under(&s.View().access.userSessions, groupKey("ann")) {
		t.Error("a session outlives the codes")
	}
	log.ok(t, step(0))
}

// TestLastUse: the last login of a user and the last use of a token are recorded, without a new revision. So they can't make a change with
// IfRevision fail.
func TestLastUse(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	u := log.ok(t, PutUser{Name: "ann", Scope: ScopeAdmin, Password: testPassword}).User
	token := log.ok(t, CreateToken{Name: "ci", Scope: ScopeViewer, Hash: [32]byte{1}, Sources: []netip.Prefix{prefix("192.0.2.0/24")}}).Token
	log.refused(t, CreateToken{Name: "x", Scope: ScopeViewer, Hash: [32]byte{2},
		Sources: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/24")}}, CodeInvalid, "sources[0]")
	log.time = log.time.Add(time.Minute)
	records := len(audited(t, s.View()))
	op := session("s1", "ann", u.Revision, s)
	op.Note = true
	log.ok(t, op)
	log.ok(t, TouchToken{"ci"})
	ann, _ := s.View().User("ann")
	ci, _ := s.View().Token("ci")
	if ann.LastLogin.IsZero() || ann.Revision != u.Revision {
		t.Errorf("the user is %+v", ann)
	}
	if ci.LastUsed.IsZero() || ci.Revision != token.Revision || len(ci.Sources) != 1 {
		t.Errorf("the token is %+v", ci)
	}
	if n := len(audited(t, s.View())) - records; n != 1 {
		t.Errorf("%d audit records, want that of the login", n)
	}
}

// TestChangePasswordEndsWithAnother: only a new password clears ChangePassword.
func TestChangePasswordEndsWithAnother(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	for _, c := range []struct {
		op   PutUser
		want bool
	}{
		{PutUser{Name: "ann", Scope: ScopeAdmin, Password: testPassword, ChangePassword: true}, true},
		{PutUser{Name: "ann", Scope: ScopeViewer}, true},
		{PutUser{Name: "ann", Password: testPassword + "2"}, false},
		{PutUser{Name: "ann", ChangePassword: true}, true},
	} {
		if u := log.ok(t, c.op).User; u.ChangePassword != c.want {
			t.Errorf("after %+v the user is %+v", c.op, u)
		}
	}
}
