package fsm

import (
	"strconv"
	"strings"
	"testing"
)

func TestLongNotesCannotFillTheFeedOrTheResults(t *testing.T) {
	small := defaultLimits()
	small.bytes = 5 * MaxNoteBytes
	stores := []*Store{newStore(small)}
	for i := range uint64(20) {
		if i == 10 { // a node that starts from a snapshot must forget the same
			stores = append(stores, restored(t, small, stores[0].View()))
		}
		op := PutAccount{ID: "ann", Note: strings.Repeat(strconv.Itoa(int(i%10)), MaxNoteBytes)}
		data, err := MarshalCommand(Command{Actor: "token:a", Key: strconv.Itoa(int(i)), Format: Format, Op: op})
		for _, s := range stores {
			if err == nil {
				_, err = s.ApplyBatch([]Entry{{Index: i + 1, Data: data}})
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	v := stores[0].View()
	if len(v.events) != 4 || len(v.order) != 4 || !v.Answered("token:a", "19") {
		t.Errorf("%d events and %d results are kept, want the last 4", len(v.events), len(v.order))
	}
	if stores[1].View().Hash() != v.Hash() {
		t.Error("the restored state has another hash")
	}
}

func TestOnlyTheObjectHasTheContentOfAnAppsFile(t *testing.T) {
	s, data := NewStore(), strings.Repeat("x", MaxObjectBytes)
	log := newLog(s)
	log.format = Format
	log.ok(t, PutObject{Kind: ObjectAppFile, ID: "f.0", Data: data})
	if o, _ := s.View().Object(ObjectAppFile, "f.0"); o.Data != data {
		t.Errorf("the object has %.100s", o.Data)
	}
	log.ok(t, DeleteObject{Kind: ObjectAppFile, ID: "f.0"})
	if v := s.View(); v.audit.bytes+v.eventBytes+v.resultBytes > 2<<10 {
		t.Errorf("the audit has %d bytes, the feed %d, and the results %d", v.audit.bytes, v.eventBytes, v.resultBytes)
	}
}
