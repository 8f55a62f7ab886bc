package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"pgregory.net/rapid"
)

// Commands of an older format leave nothing in the state, and so in snapshots, that builds of that format can't read. Otherwise a node
// could not return to such a build.
//
//test:norace it would take too long with the race detector
func TestOldCommandsMakeNothingNew(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		format := rapid.Uint32Range(1, Format-1).Draw(t, "format")
		s := NewStore()
		for i := range uint64(200) {
			op := rapid.OneOf(genOp(int(s.View().lastBlock)), genFleetOp(i), genAccess()).Draw(t, "op")
			if FormatOf(op) > format {
				continue
			}
			c := Command{Time: time.Unix(1_700_000_000+int64(i), 0), Actor: "token:a", From: "192.0.2.1",
				Key: rapid.SampledFrom([]string{"", "k"}).Draw(t, "key"), Op: op}
			data, err := MarshalCommand(c)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.ApplyBatch([]Entry{{i + 1, data}}); err != nil {
				t.Fatal(err)
			}
		}
		var image bytes.Buffer
		if err := s.View().WriteSnapshot(&image); err != nil {
			t.Fatal(err)
		}
		eachRecord(t, image.Bytes(), func(r record) {
			if since := codec().Since(reflect.ValueOf(r).Elem().Interface()); since > format {
				t.Errorf("after commands of format %d, there is %+v, which needs format %d", format, r, since)
			}
		})
	})
}

// eachRecord decodes the records of a snapshot.
func eachRecord(t *rapid.T, image []byte, see func(record)) {
	in := recordReader{r: bufio.NewReader(bytes.NewReader(image[len(snapshotMagic):])), hash: sha256.New()}
	for {
		head, err := in.r.Peek(2 * protowire.SizeVarint(maxRecordBytes))
		if len(head) == 0 && err == io.EOF {
			return
		}
		_, n := protowire.ConsumeVarint(head) // the size
		number, _, _ := protowire.ConsumeTag(head[max(n, 0):])
		r := reflect.New(reflect.TypeOf(records()[number])).Interface()
		if err := in.read(r); err != nil {
			t.Fatal(err)
		}
		see(r)
	}
}

// TestReadableNamesWhoIsBehind: nodes that can't read an op are named.
func TestReadableNamesWhoIsBehind(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.format = Floor
	log.ok(t, PutNode{Node{ID: "old", Version: "v0.11", Format: Floor}})
	log.ok(t, PutNode{Node{ID: "new", Format: Floor + 1}})
	if refused := s.View().Readable(PutObject{}); refused != nil {
		t.Errorf("an op that all nodes can read is refused: %v", refused)
	}
	finish := FinishUpgrade{Format: Floor + 1}
	refused := s.View().Readable(finish)
	if refused == nil || refused.Code != CodeUpgrade || !strings.Contains(refused.Detail, "yet: old (reads 18, version v0.11);") {
		t.Fatalf("refused with %v", refused)
	}
	log.ok(t, PutNode{Node{ID: "old", Format: Floor + 1}})
	if refused := s.View().Readable(finish); refused != nil {
		t.Errorf("all are upgraded: %v", refused)
	}
	if u := s.View().Upgrade(); u.From != Floor || u.To != Floor+1 || len(u.Behind) > 0 {
		t.Errorf("all are upgraded, and the upgrade is %+v", u)
	}
	refused = s.View().ReadableFormat(PutObject{}, Floor+1)
	if refused == nil || !strings.Contains(refused.Detail, "palisade upgrade finish") {
		t.Errorf("before the finish, a new op is refused with %v", refused)
	}
}

func TestFinishingTwiceChangesNothing(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.format = 1
	form := forming()
	form.Node.Format = Format
	log.ok(t, form)
	finish := FinishUpgrade{Format: Format}
	f := log.ok(t, finish).Fleet
	if repeated := log.ok(t, finish).Fleet; repeated.Revision != f.Revision || f.Format != Format {
		t.Errorf("finished twice: %+v, then %+v", f, repeated)
	}
	if u := s.View().Upgrade(); u.From != Format || u.To != Format {
		t.Errorf("after the finish, the upgrade is %+v", u)
	}
}
