package fsm

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

const clockError = 400 * 24 * time.Hour

// whileAhead runs f with a wrong clock.
func (l *log) whileAhead(tb testing.TB, f func()) {
	tb.Helper()
	l.time = l.time.Add(clockError)
	l.ok(tb, PutObject{Kind: "note", ID: "a", Data: stamp(l.time)})
	f()
	l.time = l.time.Add(-clockError)
}

func TestBlocksAreOnTimeOrRefusedWhileTheStateIsAhead(t *testing.T) {
	for _, format := range []uint32{endOf(blocksUseStateTime) - 1, endOf(blocksUseStateTime)} {
		s := NewStore()
		l := &log{stores: []*Store{s}, time: time.Unix(1800000000, 0).UTC(), actor: "test", format: format}
		l.whileAhead(t, func() {})
		planned, brief := AddBlock{Target: Target{Account: "a"}}, AddBlock{Target: Target{Account: "b"}}
		if refused := s.View().CheckClock(brief, l.time); refused != nil {
			t.Errorf("format %d refuses a block without times: %v", format, refused)
		}
		if s.View().CheckClock(GrantExemption{Duration: time.Hour}, l.time) == nil {
			t.Errorf("format %d accepts an exemption that would last too long", format)
		}
		planned.StartsAt, brief.Duration = l.time.Add(time.Hour), time.Minute
		planned.Incident, brief.Incident = "mail", "mail"
		old := format < endOf(blocksUseStateTime)
		for _, op := range []AddBlock{planned, brief} {
			if refused := s.View().CheckClock(op, l.time); refused != nil {
				t.Errorf("format %d, %s: %v", format, op.Target, refused)
			}
		}
		if b := l.ok(t, brief).Block; b.EndsAt.Equal(l.time.Add(time.Minute)) == old { // old entries keep their meaning
			t.Errorf("format %d: a block of a minute ends at %s", format, b.EndsAt)
		}
		b := l.ok(t, planned).Block
		if !old {
			b = l.ok(t, PatchBlock{ID: b.ID, StartsAt: new(l.time.Add(2 * time.Hour))}).Block
		}
		if (b.State == BlockActive) != old {
			t.Errorf("format %d: a block for later is %s", format, b.State)
		}
	}
}

// The clocks may be behind. A time that was counted from them would then fall due at their correction.
func TestOnlyAutomaticBlocksGetTimesWhileTheStateIsAhead(t *testing.T) {
	s := NewStore()
	l := &log{stores: []*Store{s}, time: time.Unix(1800000000, 0).UTC(), actor: "test", format: Format}
	attacker := Target{Prefix: netip.MustParsePrefix("198.51.100.7/32")}
	ban := AddBlock{Target: attacker, Reason: ReasonAttack, Note: "ban: ssh", Duration: time.Hour}
	ofPolicy := AddBlock{Target: Target{Account: "a"}, Incident: "mail", Duration: time.Hour}
	banID, policyID, staffID := l.ok(t, ban).Block.ID, l.ok(t, ofPolicy).Block.ID, l.ok(t, AddBlock{Target: Target{Account: "b"}}).Block.ID
	behind := l.time.Add(-time.Hour)
	soon := behind.Add(4 * time.Hour)
	for _, op := range []Op{
		AddBlock{StartsAt: soon}, AddBlock{EndsAt: soon}, AddBlock{Duration: time.Hour}, AddBlock{ConfirmWithin: time.Hour},
		PatchBlock{ID: staffID, StartsAt: &soon}, PatchBlock{ID: staffID, EndsAt: &soon}, PatchBlock{ID: "b99", EndsAt: &soon},
		Unblock{At: soon}, Unblock{Until: soon}, Unblock{Duration: time.Hour}, PutAccount{DoNotBlockUntil: soon},
		GrantExemption{EndsAt: soon}, GrantExemption{Duration: time.Hour}, ChangeExemption{EndsAt: soon}, ChangeExemption{Duration: time.Hour},
	} {
		if s.View().CheckClock(op, behind) == nil {
			t.Errorf("accepted: %#v", op)
		}
		if refused := s.View().CheckClock(op, l.time); refused != nil {
			t.Errorf("refused with right clocks: %#v", op)
		}
	}
	for _, op := range []Op{
		AddBlock{}, AddBlock{StartsAt: behind}, PatchBlock{ID: staffID, EndsAt: &time.Time{}}, Unblock{}, LiftBlock{}, PutAccount{},
		ban, ofPolicy, AddBlock{Reason: "quota", EndsAt: soon}, AddBlock{Original: staffID, EndsAt: soon},
		PatchBlock{ID: banID, EndsAt: &soon}, PatchBlock{ID: policyID, EndsAt: &soon},
	} {
		if s.View().CheckClock(op, behind) != nil {
			t.Errorf("refused: %#v", op)
		}
	}
}

func TestResetTime(t *testing.T) {
	s, l := formed(t)
	l.format = endOf(blocksUseStateTime)
	plan := func() *Block {
		return l.ok(t, AddBlock{Target: Target{Account: "a"}, StartsAt: l.time.Add(time.Hour)}).Block
	}
	for range 2 {
		early, startedByStaff := plan(), plan()
		session := CreateSession{ID: "s", Hash: [32]byte{1}, User: ForeignUser + "ann", Scope: ScopeViewer, Idle: time.Hour}
		l.whileAhead(t, func() {
			l.ok(t, FireBlock{ID: early.ID, Revision: early.Revision, At: l.time})
			l.ok(t, PatchBlock{ID: startedByStaff.ID, StartsAt: new(l.time)})
			l.ok(t, creating(early.ID, ""))
			session.ExpiresAt = l.time.Add(2 * time.Hour)
			l.ok(t, session)
		})
		before := s.View()
		items := l.ok(t, ResetTime{}).Items
		if len(items) != 1 || items[0].Block.ID != early.ID || !items[0].Block.Due().Equal(early.StartsAt) {
			t.Fatalf("rescheduled: %+v", items)
		}
		v := s.View()
		object, _ := v.Object("note", "a")
		token, _ := v.JoinToken(early.ID)
		for _, got := range []time.Time{v.Time(), object.ChangedAt, token.CreatedAt, v.AppliedBy(before.Index())} {
			if !got.Equal(l.time) {
				t.Errorf("a time is %s, want %s", got, l.time)
			}
		}
		if table.Len(&v.access.sessions) != 0 {
			t.Error("a session would last for 400 days")
		}
		if l.ok(t, ResetTime{}).Fleet.Revision != v.Index() {
			t.Error("a repeated reset has changed the fleet")
		}
	}
	l.time = l.time.Add(-clockError)
	if l.do(t, ResetTime{}).Err == nil {
		t.Error("the time was set to before the fleet was formed")
	}
}

func TestEndingAnExemptionStartsNoBlockEarlyWhileTheStateIsAhead(t *testing.T) {
	s, l := formed(t)
	l.format = endOf(blocksUseStateTime)
	target, start := Target{Account: "a"}, l.time.Add(time.Hour)
	id := l.ok(t, AddBlock{Target: target, Reason: ReasonUnpaid, StartsAt: start}).Block.ID
	e := l.ok(t, GrantExemption{Subject: target, From: Cause{Reason: ReasonUnpaid}, Duration: 2 * clockError}).Exemption
	l.whileAhead(t, func() {})
	l.ok(t, EndExemption{ID: e.ID})
	if b, _ := s.View().Block(id); b.State != BlockPending || !b.StartsAt.Equal(start) {
		t.Errorf("the block is %s from %s, want pending until %s", b.State, b.StartsAt, start)
	}
}

func TestExemptionsOutlastAWrongClock(t *testing.T) {
	account := Target{Account: "a"}
	for _, subject := range []Target{account, {VM: "vm1"}} {
		for _, blockedBefore := range []bool{false, true} {
			s, l := formed(t)
			l.format = endOf(blocksUseStateTime)
			l.ok(t, DeclareVM{ID: "vm1", Owner: "a"})
			e := l.ok(t, GrantExemption{Subject: subject, From: Cause{Reason: ReasonUnpaid}, Duration: 72 * time.Hour}).Exemption
			add := AddBlock{Target: account, Reason: ReasonUnpaid, Defer: true}
			var b *Block
			check := func(when string) {
				b, _ = s.View().Block(b.ID)
				if b.State == BlockActive && len(b.Exceptions()) == 0 || !b.Due().Equal(e.EndsAt) {
					t.Errorf("%s is exempt, blocked before: %t. %s, the block is %s, due at %s", subject, blockedBefore, when, b.State, b.Due())
				}
			}
			if blockedBefore {
				b = l.ok(t, add).Block
				l.whileAhead(t, func() { l.ok(t, FireBlock{ID: b.ID, Revision: b.Revision, At: l.time}) })
			} else {
				l.whileAhead(t, func() {})
				b = l.ok(t, add).Block
				check("Before the reset")
			}
			l.ok(t, ResetTime{})
			check("After the reset")
		}
	}
}

func TestResetTimeShortensTheOverlapOfARotationFromTheFuture(t *testing.T) {
	s, l := formed(t)
	l.format = endOf(blocksUseStateTime)
	l.ok(t, CreateToken{Name: "billing", Scope: ScopeBilling, Hash: [32]byte{1}})
	l.whileAhead(t, func() {})
	l.ok(t, RotateToken{Name: "billing", Hash: [32]byte{2}, Overlap: time.Hour})
	l.ok(t, ResetTime{})
	now := s.View().Time()
	if token, _ := s.View().Token("billing"); !token.RotatedAt.Equal(now) || !token.OldSecrets[0].ExpiresAt.Equal(now.Add(time.Hour)) {
		t.Errorf("at %s, the token was rotated at %s, and its old secret ends at %s", now, token.RotatedAt, token.OldSecrets[0].ExpiresAt)
	}
}
