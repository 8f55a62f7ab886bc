package fsm

import (
	"bytes"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// TestFormatOfEveryOp: every op is written in the lowest format that can represent it, and never in one that this build can't read.
func TestFormatOfEveryOp(t *testing.T) {
	for _, op := range sampleOps() {
		b, err := MarshalCommand(Command{Op: op})
		if err != nil {
			t.Errorf("%T: %v", op, err)
			continue
		}
		m, err := readEntry(b)
		if err != nil {
			t.Fatal(err)
		}
		if m.Version != FormatOf(op) || m.Version < 1 || m.Version > Format {
			t.Errorf("%T is written in format %d, its format is %d, this build's %d", op, m.Version, FormatOf(op), Format)
		}
	}
}

func sampleOps() []Op {
	return []Op{AddBlock{Target: Target{VM: "v"}}, LiftBlock{ID: "b1"}, PutSettings{Settings: Settings{MaxVMs: 3}}, PutNode{Node{ID: "n1"}},
		PutObject{Kind: "k", ID: "a"}, DeleteObject{Kind: "k", ID: "a"},
		Batch{Ops: []Op{LiftBlock{ID: "b1"}, LiftBlock{ID: "b2"}}}}
}

// TestFormatOfTheLog: the state and its snapshots have the highest format that an entry of the log has needed. A build that does not read
// this format must refuse the snapshot.
func TestFormatOfTheLog(t *testing.T) {
	s := sampleInFormat(t, 1)
	if f := s.View().Format(); f != 1 {
		t.Fatalf("the format is %d", f)
	}
	v := *s.View()
	v.format = Format + 1
	var image bytes.Buffer
	if err := v.WriteSnapshot(&image); err != nil {
		t.Fatal(err)
	}
	var unsupported *UnsupportedError
	if err := NewStore().Restore(&image); !errors.As(err, &unsupported) || unsupported.Version != Format+1 {
		t.Errorf("restoring a snapshot in a format that this build can't read gave %v", err)
	}
}

// TestReadableNamesWhoIsBehind: nodes that can't read an op are named. A node that never reported its format counts as old.
func TestReadableNamesWhoIsBehind(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.format = 1
	log.ok(t, PutNode{Node{ID: "old", Version: "v0.9", Format: 1}})
	log.ok(t, PutNode{Node{ID: "mute"}})
	log.ok(t, PutNode{Node{ID: "new", Format: 7}})
	v := s.View()
	if refused := v.Readable(LiftBlock{ID: "b1"}); refused != nil {
		t.Errorf("an op that all nodes can read is refused: %v", refused)
	}
	finish := FinishUpgrade{Format: 7}
	refused := v.Readable(finish)
	if refused == nil || refused.Code != CodeUpgrade {
		t.Fatalf("refused with %v", refused)
	}
	for _, want := range []string{"format 7", "old (reads 1, version v0.9)", "mute (reads 1)"} {
		if !strings.Contains(refused.Detail, want) {
			t.Errorf("%q does not say %q", refused.Detail, want)
		}
	}
	if strings.Contains(refused.Detail, "new") {
		t.Errorf("%q names a node that reads it", refused.Detail)
	}
	log.ok(t, PutNode{Node{ID: "old", Version: "v1", Format: 7}})
	log.ok(t, PutNode{Node{ID: "mute", Format: 8}})
	if refused := s.View().Readable(finish); refused != nil {
		t.Errorf("all are upgraded: %v", refused)
	}
	nodes := slices.Collect(s.View().Nodes())
	if nodes[2].Format != 7 {
		t.Errorf("the last node is %+v", nodes[2])
	}
}

// TestNothingNewBeforeTheFinish: until an upgrade is finished, nothing is written that the earlier build of a node can't read.
func TestNothingNewBeforeTheFinish(t *testing.T) {
	touch, finish := TouchToken{Name: "t"}, FinishUpgrade{Format: Format} // touch needs format 4
	for from, want := range map[uint32]uint32{
		1:                 1,
		lastWithoutFinish: lastWithoutFinish, // builds without FinishUpgrade write the highest format that all nodes can read
	} {
		s := NewStore()
		log := newLog(s)
		log.format = 1
		form := forming()
		form.Node.Format = 1
		log.ok(t, form)
		for _, id := range []string{"n2", "n3"} {
			log.ok(t, creating("t"+id[1:], id))
			admit := admitting("t"+id[1:], id)
			admit.Node.Format = 1
			log.ok(t, admit)
		}
		announce := func(id string, format uint32) {
			t.Helper()
			log.format = s.View().Writes() // as the leader does
			log.ok(t, PutNode{Node{ID: id, Format: format}})
			log.format = 1
		}
		for _, id := range []string{"n1", "n2", "n3"} {
			announce(id, from)
		}
		for _, id := range []string{"n1", "n2", "n3", "n1"} { // n1 reports again after the last node was upgraded
			if refused := s.View().Readable(finish); id != "n1" && (refused == nil || !strings.Contains(refused.Detail, "n3 (reads")) {
				t.Errorf("from %d: finished while n3 is old: %v", from, refused)
			}
			announce(id, Format)
			if got := s.View().Writes(); got != want {
				t.Errorf("from %d: with %s upgraded, the fleet writes format %d, want %d", from, id, got, want)
			}
		}
		if u := s.View().Upgrade(); u.From != want || u.To != Format || len(u.Behind) > 0 {
			t.Errorf("from %d: all are upgraded, and the upgrade is %+v", from, u)
		}
		if refused := s.View().Readable(touch); (refused == nil) != (want >= 4) || refused != nil &&
			!strings.Contains(refused.Detail, "palisade upgrade finish") {
			t.Errorf("from %d: %v", from, refused)
		}
		if refused := s.View().Readable(finish); refused != nil {
			t.Errorf("from %d: all are upgraded: %v", from, refused)
		}
		f := log.ok(t, finish).Fleet
		if repeated := log.ok(t, finish).Fleet; repeated.Revision != f.Revision || f.Format != Format {
			t.Errorf("finished twice: %+v, then %+v", f, repeated)
		}
		if u := s.View().Upgrade(); u.From != Format || u.To != Format || s.View().Readable(touch) != nil {
			t.Errorf("from %d: after the finish, the upgrade is %+v", from, u)
		}
	}
}

func TestFormatsOfWhatWasAdded(t *testing.T) {
	for want, ops := range map[uint32][]Op{
		1: {LiftBlock{}, CreateSession{}, PutUser{}, CreateToken{}, PutSettings{Settings: Settings{MaxVMs: 1}}, ObserveVM{Phase: PhaseGone}},
		2: {ForgetVM{}, ObserveVM{Phase: PhaseRemoved}, PutSettings{Settings: Settings{MinListShare: 1}},
			PutSettings{Settings: Settings{ForgetVMsAfter: 1}}},
		3: {PutObject{}, DeleteObject{}, Batch{Ops: []Op{LiftBlock{}, PutObject{}}}},
		4: {
			PutCodes{}, TouchToken{}, CreateSession{Note: true}, PutUser{ChangePassword: true},
			CreateToken{Sources: []netip.Prefix{prefix("192.0.2.0/24")}},
			PutSettings{Settings: Settings{SessionIdle: 1}}, DescribeList{Source: &ListSource{Column: "network"}},
			CreateToken{Scope: ScopeAuditor}, PutUser{Scope: ScopeAuditor}, CreateSession{Scope: ScopeAuditor},
			DeclareVM{OwnerOnly: true}, PutAccount{KeepNote: true}, PutSettings{Settings: Settings{BillingGrace: 1}},
		},
		5: {FinishUpgrade{Format: 5}},
		6: {AddBlock{Terms: Terms{Kind: Gate}}, FinishUpgrade{Format: 6}},
		7: {AddBlock{Target: Target{AllVMs: true}}, AddBlock{Terms: Terms{PublicOnly: true}},
			AddBlock{Terms: Terms{Kind: Gate, PublicOnly: true}}},
		9: {CreateToken{Scope: ScopeBlocker}, DescribeList{Source: &ListSource{HeaderName: "X-Api-Key"}}},
	} {
		for _, op := range ops {
			if got := FormatOf(op); nextFormat(op) == 0 && got != want { // with the build tag nextformat, some ops have a higher format on purpose
				t.Errorf("%+v has format %d, want %d", op, got, want)
			}
		}
	}
}
