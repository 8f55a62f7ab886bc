package memory

import "testing"

func TestOnlyAnIdleProcessIsTrimmed(t *testing.T) {
	var m trimmer
	allocated := uint64(0)
	for _, c := range []struct {
		name        string
		alive, more uint64 // MiB: live, and allocated since the last update
		due         bool
	}{
		{"starting", 8, 30, false},
		{"idle for the first time", 8, 1, true},
		{"little garbage", 8, 1, false},
		{"enough garbage", 8, 1, true},
		{"busy", 8, 100, false},
		{"idle again", 8, 0, true},
		{"large heap", 100, 5, false},
	} {
		allocated += c.more << 20
		if due := m.due(c.alive<<20, allocated); due != c.due {
			t.Errorf("%s: collects garbage: %t, want %t", c.name, due, c.due)
		}
	}
}
