package fsm

import "testing"

func TestReportModeNeedsFormat13(t *testing.T) {
	for _, op := range []Op{DeclareVM{ID: "v1", SourceGuard: SourceReport}, PutSettings{Settings: Settings{SourceReport: true}}} {
		if got := newOp(op); got != 13 {
			t.Errorf("%+v needs format %d, want 13", op, got)
		}
	}
}
