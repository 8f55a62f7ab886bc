package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature"
)

func TestSavingAVolumeReplacesNoFileUnasked(t *testing.T) {
	save := volumeSaveCmd{Name: "shop", File: filepath.Join(t.TempDir(), "shop.tar")}
	if err := os.WriteFile(save.File, []byte("an image"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := save.Run(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "--replace") {
		t.Errorf("the error is %v", err)
	}
}

// notes is a terminal that collects notes.
type notes struct {
	feature.Terminal
	strings.Builder
}

func (n *notes) Note(format string, args ...any) { fmt.Fprintf(n, format, args...) }

func TestAVolumeOfTheImageThatIsNotKeptGetsAWarning(t *testing.T) {
	var n notes
	warnOfVolumes(&n, []string{"/data/files", "/database"}, []string{"/logs", "/data"})
	if !strings.Contains(n.String(), "/database") || strings.Contains(n.String(), "/data/") {
		t.Errorf("the warning is %q", n.String())
	}
}
