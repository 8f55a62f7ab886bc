package apps

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// TestANodeFetchesAnImageFromAnother: hosts may call a node that does not have the image yet.
func TestANodeFetchesAnImageFromAnother(t *testing.T) {
	fleet := apitest.New(t)
	fleet.Form()
	fleet.Admit("n2")
	first := newImages(t.TempDir(), featuretest.Node(fleet, feature.Node{}), 1<<30)
	other := newImages(t.TempDir(), featuretest.Node(fleet, feature.Node{ID: "n2"}), 1<<30)
	topic, answer := askPart.By(first.answer)
	fleet.Set(func() { fleet.Peers["n1"].Answers = map[string]fsm.Answerer{topic: answer} })
	stored, _, err := first.add(t.Context(), imagetest.Archive(t, strings.Repeat("a large page ", 1<<20)), -1, "", "amd64")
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

	if err := other.clean(map[string]bool{stored.Digest: true}, time.Now().Add(2*unusedFor)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(other.file(stored.Digest)); err != nil {
		t.Error("the image of an app was deleted:", err)
	}
	if err := other.clean(nil, time.Now().Add(2*unusedFor)); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(other.dir); err != nil || len(left) != 0 {
		t.Errorf("what nobody uses is kept: %v, %v", left, err)
	}
}

// TestAnAppCanReturnToItsLastRelease: where no host has room for two versions, no copy of the old one is left when the new one fails.
func TestAnAppCanReturnToItsLastRelease(t *testing.T) {
	b := newBed(t)
	old := hostapi.Image{Digest: "sha256:" + strings.Repeat("1", 64)}
	b.Apply(feature.PutObject(state.KindApp, "shop", state.App{Fronts: 1, Backs: 1, Port: 80, Image: hostapi.Image{Digest: "new"},
		Limits: hostapi.Limits{CPU: 1, Memory: 1 << 30, Disk: 1 << 30}}, 0))
	b.Apply(feature.PutObject(state.KindRelease, "shop", state.Release{Version: 1, Image: old}, 0))
	if used := b.usedImages(state.ReadAll(b.View())); !used[old.Digest] || !used["new"] {
		t.Errorf("only these images are kept: %v", used)
	}
}

func TestAnArchiveThatIsNoImageIsExplained(t *testing.T) {
	b := newBed(t)
	p := call[struct{ Detail string }](b, "POST", "/v1/app-images", io.Reader(strings.NewReader("hello")), 422)
	if !strings.Contains(p.Detail, "docker save") {
		t.Error(p.Detail)
	}
	if left, err := os.ReadDir(filepath.Join(b.node.DataDir, imagesDir)); err != nil || len(left) != 0 {
		t.Errorf("an upload that failed has left %v, %v", left, err)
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
		i := newImages(t.TempDir(), feature.Node{}, 1<<30)
		const room = 16 << 20
		var most int64
		i.free = func(dir string) (int64, error) {
			var used int64
			err := filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
				used += info.Size()
				return err
			})
			most = max(most, used)
			return spare + room - used, err
		}
		if _, _, err := i.add(t.Context(), bytes.NewReader(body), -1, "", ""); !errors.Is(err, errFull) || most > room {
			t.Errorf("%s: %v, after writing %d MiB", name, err, most>>20)
		}
	}
}

func TestAReportWithTooManyPartsIsNotDecoded(t *testing.T) {
	body := `{"places":[` + strings.Repeat("{},", 340_000) + "{}]}"
	var report hostapi.Report
	err := read(httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)), &report)
	if err == nil || !strings.Contains(err.Error(), "too large") || report.Places != nil {
		t.Errorf("%v, with %d places", err, len(report.Places))
	}
}
