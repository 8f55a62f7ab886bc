package sense

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestOldPacketsMakeRoom(t *testing.T) {
	n := &feature.Node{DataDir: t.TempDir()}
	s := newStore(n, 250)
	if data, err := s.load("1"); data != nil || err != nil {
		t.Errorf("from a directory that does not exist: %q, %v", data, err)
	}
	for i := range 5 {
		if err := s.save(strconv.Itoa(i), make([]byte, 100)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.save("big", make([]byte, 251)); err == nil {
		t.Error("more than the limit is kept")
	}
	for i, want := range []int{0, 0, 0, 100, 100} {
		if data, err := s.load(strconv.Itoa(i)); len(data) != want || err != nil {
			t.Errorf("%d has %d bytes, want %d: %v", i, len(data), want, err)
		}
	}
	if err := os.WriteFile(filepath.Join(n.DataDir, "sense.pcap"), []byte("outside"), 0o600); err != nil {
		t.Fatal(err)
	}
	if data, err := s.load("../sense"); data != nil || err == nil {
		t.Errorf("a file outside was read: %q", data)
	}
}

func TestACourseHasNoGapsWhenReadingsAreEarlyOrLate(t *testing.T) {
	var c Course
	for i := range 20 {
		off := time.Duration(i%3-1) * 5 * time.Millisecond
		c.add(max(0, time.Duration(i)*time.Second+off), float64(i), float64(i))
	}
	if len(c.Values) != 20 || slices.Contains(c.Values, -1) {
		t.Errorf("20 seconds with a value each: %v", c.Values)
	}
}

func TestACourseSaysWhatGotThroughFromTheBeginning(t *testing.T) {
	var c Course
	c.add(0, 10, 4)
	c.add(time.Second, 20, 5)
	if !slices.Equal(c.Passed, []float64{4, 5}) {
		t.Errorf("got through: %v, want 4 and 5", c.Passed)
	}
}

// TestAnIncidentDoesNotChangeWhileItIsWritten: it gets further values while a version of it is written into the replicated state.
func TestAnIncidentDoesNotChangeWhileItIsWritten(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
	w.guests["vm-1"] = []string{"tap0"}
	scan := count.Direction{Packets: 500, TCPNew: 300, Unanswered: 300, Targets: 300}
	w.sends(t, 5, scan)
	fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonAbuse}) // is written with the incident
	w.sends(t, 5, scan)
	for _, o := range w.detector.open {
		if o.written == nil || o.written.Course == nil || o.written.Course == o.record.Course {
			t.Errorf("the written version of %s has no values, or shares them with the incident", o.id)
		}
	}
	if len(w.detector.open) != 1 {
		t.Errorf("there are %d incidents", len(w.detector.open))
	}
}

func TestTheCourseOfALongIncidentStaysSmall(t *testing.T) {
	var c Course
	for i := range 100_000 {
		if i < 50 || i >= 60 { // the VM moved
			c.add(time.Duration(i)*time.Second, float64(i), float64(i))
		}
		if i == 70 && (c.Every != 1 || len(c.Values) != 71 || c.Values[49] != 49 || c.Values[50] != -1 || c.Values[60] != 60) {
			t.Fatalf("after a minute: %+v", c)
		}
	}
	if len(c.Values) > maxCourse || c.Every*len(c.Values) < 100_000 || slices.Max(c.Values) != 99_999 || !slices.IsSorted(c.Values) {
		t.Errorf("after a day: %d values, one for %d s: %v", len(c.Values), c.Every, c.Values)
	}
}
