package fsm

import "testing"

func TestReplaceSealKey(t *testing.T) {
	a := &applier{state: newState(), writer: writer{limits: defaultLimits()}}
	a.index = 9
	a.setFleet(&Fleet{ID: "f"})
	lost := &Node{ID: "lost", Revision: 5}
	lost.State = NodeRetired
	a.setNode(nil, lost)
	for _, c := range []struct {
		name    string
		op      ReplaceSealKey
		refused bool
		stored  string
	}{
		{"not staged by the leader", ReplaceSealKey{Generation: 1, AsOf: 5}, true, ""},
		{"staged before a retirement", ReplaceSealKey{Generation: 1, Earlier: []byte("a"), AsOf: 4}, true, ""},
		{"skips a generation", ReplaceSealKey{Generation: 2, Earlier: []byte("a"), AsOf: 5}, true, ""},
		{"valid", ReplaceSealKey{Generation: 1, Earlier: []byte("a"), AsOf: 5}, false, "a"},
		{"a second attempt", ReplaceSealKey{Generation: 1, Earlier: []byte("b"), AsOf: 5}, false, "a"},
	} {
		res := c.op.apply(a)
		if (res.Err != nil) != c.refused || string(a.fleet.SealKey.Earlier) != c.stored {
			t.Errorf("%s: refusal %v, stored %q", c.name, res.Err, a.fleet.SealKey.Earlier)
		}
		if res.Fleet != nil && res.Fleet.SealKey.Earlier != nil {
			t.Errorf("%s: the result has the sealed keys", c.name)
		}
	}
}
