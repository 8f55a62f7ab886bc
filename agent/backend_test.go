package agent

import (
	"reflect"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestASightingLastsUntilTheCommit(t *testing.T) {
	b := fsmtest.New(t)
	b.Apply(fsm.ObserveVM{ID: "vm1", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 3})
	s := newSightings()
	seen := fsm.Sighting{VM: "vm1", Node: "n3", Phase: fsm.PhaseRunning, Epoch: 4}
	s.put(b.View(), seen)
	s.put(b.View(), fsm.Sighting{VM: "vm1", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 2})
	if got, ok := s.get(b.View(), "vm1"); !ok || !reflect.DeepEqual(got, seen) {
		t.Errorf("got %+v, %v", got, ok)
	}
	b.Apply(fsm.ObserveVM{ID: "vm1", Node: "n3", Phase: fsm.PhaseRunning, Epoch: 4})
	if got, ok := s.get(b.View(), "vm1"); ok {
		t.Errorf("after the commit, get still returns the sighting %+v", got)
	}
}

func TestAnOldStoreIsKeptUntilTheNodeHasTheStateAgain(t *testing.T) {
	aside, ready := []fsm.SetAside{{Path: t.TempDir()}}, make(chan struct{})
	if text := asideWarning(aside, ready); strings.Contains(text, "remove") || !strings.Contains(text, "palisade recover") {
		t.Errorf("without the state: %s", text)
	}
	close(ready)
	if text := asideWarning(aside, ready); !strings.Contains(text, "remove") || strings.Contains(text, "palisade recover") {
		t.Errorf("with the state: %s", text)
	}
}
