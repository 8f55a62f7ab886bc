package apps

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestAFolderThatWasKeptThroughALinkIsNotDropped(t *testing.T) {
	inMemory(t)
	h := newVolumeHost(t, newBed(t))
	h.put(apitypes.AppRequest{Image: h.upload("/db/data"), ImageFiles: state.ImageFilesKeep})
	if a := h.put(apitypes.AppRequest{Image: h.upload("/db", "db/data", "-> .")}); len(a.VolumeFolders) > 0 {
		t.Fatalf("with the link, the volume also has %q", a.VolumeFolders)
	}
	withoutLink := apitypes.AppRequest{Image: h.upload("/db")}
	h.refuses(withoutLink, 422, "would hide what the app has written to /db.")
	withoutLink.DiscardFiles = true
	if a := h.put(withoutLink); !slices.Equal(a.Volume.Automatic, []string{"/db", "/db/data"}) {
		t.Errorf("without the link, the automatic folders are %q", a.Volume.Automatic)
	}
}
