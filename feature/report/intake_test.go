package report

import (
	"encoding/json"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/report/internal/record"
)

// go-message needs over a gigabyte for the header of this mail's second part.
func TestAMailThatExhaustsTheParserWaitsForAPerson(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		mail := "From: a@example.net\nSubject: CSAM\nContent-Type: multipart/mixed; boundary=b\n\n--b\n\n" + logLine("192.0.2.1", time.Hour) +
			"\n--b\n" + strings.Repeat("a:\n", 4_000_000) + "\nx\n--b--\n"
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r := b.add(mail)
		runtime.ReadMemStats(&after)
		if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; allocated > 100 {
			t.Errorf("the agent has allocated %d MiB", allocated)
		}
		if r.Result != record.Unclear || r.VM != "" || r.Sender != "a@example.net" || !r.Urgent {
			t.Errorf("%+v, want an unclear and urgent report with its sender", r)
		}
	})
}

func TestAnOriginalIsEncodedLikeByPackageJSON(t *testing.T) {
	if reflect.TypeFor[original]().NumField() != 2 {
		t.Error("add the new field to encode, and to this test")
	}
	for _, o := range []*original{{Data: []byte("mail\xff")}, {Data: []byte("a"), AdminsOnly: true}} {
		want, _ := json.Marshal(o)
		if got, err := encode(o); err != nil || string(got) != string(want) {
			t.Errorf("%s, want %s: %v", got, want, err)
		}
	}
}
