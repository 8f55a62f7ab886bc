package apps

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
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

func TestAChoiceWithoutAnImageLeavesIgnoredFoldersToTheNextOne(t *testing.T) {
	h := runSite(t, apitest.NewUpgraded(t, fsm.Floor), apitypes.AppRequest{})
	stored, _ := state.Apps.Object(h.b.View(), "shop")
	ignored, _ := state.Apps.Decode(stored) // as 0.11 has stored an update to an image with another folder
	ignored.Image, _, _ = h.b.images.Describe(t.Context(), h.upload("/www /uploads"))
	ignored.Version++
	h.b.Apply(state.Apps.Put("shop", ignored, stored))
	h.settle()
	h.b.Apply(fsm.FinishUpgrade{Format: fsm.Format})

	h.put(apitypes.AppRequest{ImageFiles: state.ImageFilesKeep})
	next := apitypes.AppRequest{Image: h.upload("/www /uploads", "version", "3")}
	h.refuses(next, 422, `VOLUME "/uploads"`)
	next.DiscardFiles = true
	if a := h.put(next); !slices.Equal(a.Volume.Automatic, []string{"/uploads", "/www"}) {
		t.Errorf("the automatic folders are %q", a.Volume.Automatic)
	}
}

func TestAgreeingToFailOverCoversNoFolderForData(t *testing.T) {
	inMemory(t)
	h := newVolumeHost(t, newBed(t))
	h.put(apitypes.AppRequest{Image: h.upload(""), Volume: &state.VolumeSpec{Path: "/var/cache"}, Failover: new(true)})
	if a := h.put(apitypes.AppRequest{Image: h.upload("/var/cache")}); !a.Volume.Failover {
		t.Error("an image without data has ended the agreement")
	}
	if a := h.put(apitypes.AppRequest{Image: h.upload("/var/cache/db")}); a.Volume.Failover {
		t.Error("the agreement also covers the folder that the new image declares")
	}
}

func TestAnImageCanDeclareOnlySoManyFolders(t *testing.T) {
	inMemory(t)
	h, folders := newVolumeHost(t, newBed(t)), []string{"/data"}
	for i := 1; i < 100; i++ {
		folders = append(folders, fmt.Sprint("/data/", i))
	}
	h.put(apitypes.AppRequest{Image: h.upload(strings.Join(folders, " "))})
	tooMany := apitypes.AppRequest{Image: h.upload(strings.Join(folders, " ") + " /data/more")}
	h.refuses(tooMany, 422, "more than 100 folders")
	tooMany.NoVolume = true
	h.put(tooMany)
}

func TestAnUpdateThatFindsNoRoomLeavesNoFolderToHideItsCode(t *testing.T) {
	inMemory(t)
	h := newVolumeHost(t, newBed(t))
	h.put(apitypes.AppRequest{Image: h.upload("/data /uploads")})
	next := h.upload("/data /uploads /app", "app/code", "2")
	named := &state.VolumeSpec{Path: "/named"}
	h.put(apitypes.AppRequest{Image: next, CPU: 60, Volume: named, DiscardFiles: true})
	h.b.later(state.RoomFor)
	h.settle()
	if a := h.status(); a.Failed == nil || !slices.Equal(a.VolumeFolders, []string{"/named", "/uploads"}) ||
		!slices.Equal(a.Volume.Automatic, []string{"/data", "/uploads"}) {
		t.Errorf("the failure is %+v, the folders are %q, and the automatic ones %q", a.Failed, a.VolumeFolders, a.Volume.Automatic)
	}
	h.put(apitypes.AppRequest{Image: next})
	if got := h.replicaOf("shop").read("/app/code"); got != "2" {
		t.Errorf("after the second attempt, the app has the code %q", got)
	}
}

func TestNamingAPartOfADeclaredFolderLastsThroughUpdates(t *testing.T) {
	inMemory(t)
	h := newVolumeHost(t, newBed(t))
	h.put(apitypes.AppRequest{Image: h.upload("")})
	h.put(apitypes.AppRequest{Image: h.upload("/db"), Volume: &state.VolumeSpec{Path: "/db/data"}, DiscardFiles: true})
	if a := h.put(apitypes.AppRequest{Image: h.upload("/db", "version", "3")}); !hasWarning(a, apitypes.WarnFolderNotKept) {
		t.Errorf("the app has the folders %q and the warnings %v", a.VolumeFolders, a.Warnings)
	}
}
