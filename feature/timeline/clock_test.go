package timeline

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestRecordsThatAreDatedAheadAppearAtTheReset(t *testing.T) {
	b := newBed(t)
	b.Later(3 * time.Hour)
	b.Apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"}})
	b.Later(-3 * time.Hour)
	b.Apply(fsm.ResetTime{})
	b.Apply(fsm.LiftBlock{ID: "b1"})
	got, _ := b.get("until="+time.Now().UTC().Add(time.Minute).Format(time.RFC3339), "root")
	if !strings.HasSuffix(summary(got), "block_set b1, block_lifted b1") {
		t.Errorf("the timeline has %s", summary(got))
	}
}
