package text

import "testing"

func TestSpreadsheetCell(t *testing.T) {
	for cell, want := range map[string]string{
		"": "", "web-1": "web-1", "ann@example.org": "ann@example.org", "a; b": "a; b", "2026-01-31 08:00:00+01:00": "2026-01-31 08:00:00+01:00",
		"=1+1": "'=1+1", "+1": "'+1", "-1": "'-1", "@A1": "'@A1", " =1": "' =1", "＝1": "'＝1",
		"a;=1;=2": "a;'=1;'=2", `a;"=1"`: `a;'"=1"`, "\t=1": "\t'=1",
	} {
		if got := SpreadsheetCell(cell); got != want {
			t.Errorf("%q becomes %q, want %q", cell, got, want)
		}
	}
}
