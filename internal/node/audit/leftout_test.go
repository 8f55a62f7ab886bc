package audit

import (
	"strings"
	"testing"
)

func TestMailIsNotTakenForTheWorkOfStaff(t *testing.T) {
	for object, want := range map[string]bool{"routine-request/add-report": false, "request/dismiss-report": true} {
		if r := (record{Actor: "token:mail", Action: "object.put", Object: object}); r.byStaff() != want {
			t.Errorf("%s: by staff is %v", object, !want)
		}
	}
}

func TestABriefRecordKeepsItsNode(t *testing.T) {
	got, err := Brief([]byte(`{"seq":1,"actor":"unix:0","node":"n2","action":"object.put"}`))
	if err != nil || !strings.Contains(string(got), `"node":"n2"`) {
		t.Errorf("%s, %v", got, err)
	}
}
