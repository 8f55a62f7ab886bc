package api

import (
	"testing"
)

func FuzzCursor(f *testing.F) {
	f.Add(EncodeCursor("vm", "vm-1"))
	f.Add("")
	f.Add("dm06")
	f.Add("dm06\r000") // an earlier version accepted this cursor, although no page returns it
	f.Add("!!")
	f.Fuzz(func(t *testing.T, cursor string) {
		after, err := DecodeCursor("vm", cursor)
		if err == nil && cursor != "" && EncodeCursor("vm", after) != cursor {
			t.Fatalf("the cursor %q was accepted and means %q, but the API writes another cursor for that", cursor, after)
		}
		if err == nil && (after == "") != (cursor == "") {
			t.Fatalf("%q starts the list again", cursor)
		}
	})
}
