package imagestore

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// TestANodeFetchesAnImageFromAnother: hosts may call a node that does not have the image yet.
func TestANodeFetchesAnImageFromAnother(t *testing.T) {
	fleet := apitest.New(t)
	fleet.Form()
	fleet.Admit("n2")
	first := New(t.TempDir(), featuretest.Node(fleet, feature.Node{}), 1<<30)
	other := New(t.TempDir(), featuretest.Node(fleet, feature.Node{ID: "n2"}), 1<<30)
	topic, answer := AskPart.By(first.Answer)
	fleet.Set(func() { fleet.Peers["n1"].Answers = map[string]fsm.Answerer{topic: answer} })
	stored, _, err := first.Add(t.Context(), imagetest.Archive(t, strings.Repeat("a large page ", 1<<20)), Upload{Arch: "amd64"})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := other.fetch(t.Context(), stored.Digest); err != nil {
			t.Fatal(err)
		}
	}
	own, err := os.ReadFile(first.file(stored.Digest))
	if err != nil {
		t.Fatal(err)
	}
	if copied, err := os.ReadFile(other.file(stored.Digest)); err != nil || !bytes.Equal(copied, own) {
		t.Errorf("the copy has %d bytes, the image %d (%v)", len(copied), len(own), err)
	}

	missing := "sha256:" + strings.Repeat("0", 64)
	if err := other.fetch(t.Context(), missing); err == nil {
		t.Error("an image that nobody has was fetched")
	}
	if err := os.WriteFile(first.file(missing), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := other.fetch(t.Context(), missing); err == nil || !strings.Contains(err.Error(), "is damaged") {
		t.Error("a damaged image was fetched:", err)
	}

	if err := other.Clean(map[string]bool{stored.Digest: true}, time.Now().Add(2*UnusedFor)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(other.file(stored.Digest)); err != nil {
		t.Error("the image of an app was deleted:", err)
	}
	if err := other.Clean(nil, time.Now().Add(2*UnusedFor)); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(other.dir); err != nil || len(left) != 0 {
		t.Errorf("what nobody uses is kept: %v, %v", left, err)
	}
}

// An upload whose size is not known, or that is compressed, must not take the room that the fleet's log needs.
func TestAnUploadLeavesTheDiskToTheLog(t *testing.T) {
	plain := imagetest.Archive(t, strings.Repeat("a large page ", 4<<20))
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write(plain.Bytes()); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	for name, body := range map[string][]byte{"plain": make([]byte, 64<<20), "compressed": packed.Bytes()} {
		i := New(t.TempDir(), feature.Node{}, 1<<30)
		const room = 16 << 20
		var most int64
		i.convert = i.convertHere // a child would see the real disk
		i.free = func(dir string) (int64, error) {
			var used int64
			err := filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
				used += info.Size()
				return err
			})
			most = max(most, used)
			return spare + room - used, err
		}
		if _, _, err := i.Add(t.Context(), bytes.NewReader(body), Upload{}); !errors.Is(err, ErrFull) || most > room {
			t.Errorf("%s: %v, after writing %d MiB", name, err, most>>20)
		}
	}
}
