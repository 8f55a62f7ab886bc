package fsm

import (
	"bytes"
	"errors"
	"net/netip"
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
