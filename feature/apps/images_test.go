package apps

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// TestAnAppCanReturnToItsLastRelease: where no host has room for two versions, no copy of the old one is left when the new one fails.
func TestAnAppCanReturnToItsLastRelease(t *testing.T) {
	b := newBed(t)
	old := hostapi.Image{Digest: "sha256:" + strings.Repeat("1", 64)}
	b.Apply(state.Apps.Put("shop", state.App{Fronts: 1, Backs: 1, Port: 80, Image: hostapi.Image{Digest: "new"},
		Limits: hostapi.Limits{CPU: 1, Memory: 1 << 30, Disk: 1 << 30}}, nil))
	b.Apply(state.Releases.Put("shop", state.Release{Version: 1, Image: old}, nil))
	if used := usedImages(state.ReadAll(b.View())); !used[old.Digest] || !used["new"] {
		t.Errorf("only these images are kept: %v", used)
	}
}

func TestAnArchiveThatIsNoImageIsExplained(t *testing.T) {
	b := newBed(t)
	p := call[struct{ Detail string }](b, "POST", "/v1/app-images", io.Reader(strings.NewReader("hello")), 422)
	if !strings.Contains(p.Detail, "docker save") {
		t.Error(p.Detail)
	}
	if left, err := os.ReadDir(filepath.Join(b.node.DataDir, imagestore.Dir)); err != nil || len(left) != 0 {
		t.Errorf("an upload that failed has left %v, %v", left, err)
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
