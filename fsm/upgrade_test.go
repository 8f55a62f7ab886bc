package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"io"
	"reflect"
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
