package reconcile

import (
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestWriteEachReportsRefusalsAndKeepsTheRest(t *testing.T) {
	conflict, invalid := fsm.PutObject{Kind: "note", ID: "changed", IfRevision: 99}, fsm.PutObject{Kind: "note"}
	for name, c := range map[string]struct {
		ops              []fsm.Op
		fails, transient bool
	}{
		"an object that is already deleted":   {ops: []fsm.Op{fsm.DeleteObject{Kind: "note", ID: "gone"}}},
		"a concurrent write":                  {ops: []fsm.Op{conflict}, fails: true, transient: true},
		"a lasting refusal between conflicts": {ops: []fsm.Op{conflict, invalid, conflict}, fails: true},
	} {
		f := apitest.New(t)
		err := WriteEach(t.Context(), &feature.Node{ID: "n1", Propose: f.Propose}, append(c.ops, fsm.PutObject{Kind: "note", ID: "good"}))
		if (err != nil) != c.fails || isTransient(err) != c.transient {
			t.Errorf("%s: %v, transient: %t", name, err, isTransient(err))
		}
		if _, stored := f.View().Object("note", "good"); !stored {
			t.Errorf("%s has prevented another write", name)
		}
	}
}

func TestWriteEachReportsARefusalOfTheWholeBatch(t *testing.T) {
	f := apitest.New(t)
	f.Screen = func(fsm.Op) (fsm.Op, *fsm.Error, error) {
		return nil, &fsm.Error{Code: fsm.CodeConflict, Detail: "no room"}, nil
	}
	node := &feature.Node{ID: "n1", Propose: f.Propose}
	if err := WriteEach(t.Context(), node, nil); err != nil {
		t.Errorf("without ops: %v", err)
	}
	if err := WriteEach(t.Context(), node, []fsm.Op{fsm.PutObject{Kind: "note", ID: "a"}}); err == nil || isTransient(err) {
		t.Errorf("want a lasting error, got %v", err)
	}
}
