//test:race the log is streamed while it grows

package stream

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/internal/peerpb"
)

// FuzzEntries: whatever bytes an upstream sends as an entry, they are refused or decoded to an entry with the same index.
func FuzzEntries(f *testing.F) {
	good, err := proto.Marshal(&peerpb.FollowEntry{Index: 7, Term: 1, Data: []byte("data")})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Fuzz(func(t *testing.T, b []byte) {
		e := &peerpb.FollowEntry{}
		if proto.Unmarshal(b, e) != nil {
			return
		}
		if l, err := decodeEntry(e); err == nil && l.Index != e.GetIndex() {
			t.Fatal("decodeEntry returned an entry with another index")
		}
	})
}
