package apps

import (
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/scheduler"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

const shopPath = "/v1/apps/shop"

// site returns an image with some code in /www, which it declares.
func (h *volumeHost) site(code string) string {
	return h.upload("/www", "www/code", code, "www/conf", "default", "www/only-"+code, code)
}

// put changes the app shop, and lets the host carry that out.
func (h *volumeHost) put(r apitypes.AppRequest) *apitypes.AppStatus {
	h.t.Helper()
	a := call[apitypes.AppStatus](h.b, "PUT", shopPath, r, 200)
	h.settle()
	return &a
}

func (h *volumeHost) status() apitypes.AppStatus {
	return call[apitypes.AppStatus](h.b, "GET", shopPath, nil, 200)
}

func (h *volumeHost) refuses(r apitypes.AppRequest, status int, why string) {
	h.t.Helper()
	if p := call[wire.Problem](h.b, "PUT", shopPath, r, status); !strings.Contains(p.Detail, why) {
		h.t.Errorf("the refusal is %q, want %q", p.Detail, why)
	}
}

// serves compares the code of the app shop, and its file conf.
func (h *volumeHost) serves(when, want string) {
	h.t.Helper()
	if r := h.replicaOf("shop"); r.read("/www/code")+" "+r.read("/www/conf") != want {
		h.t.Errorf("%s, the app has %q and %q, want %q", when, r.read("/www/code"), r.read("/www/conf"), want)
	}
}

// runSite returns a host on which the app shop has the code 1, and has changed its file conf.
func runSite(t *testing.T, fleet *apitest.Fleet, r apitypes.AppRequest) *volumeHost {
	t.Helper()
	inMemory(t)
	h := newVolumeHost(t, bedOf(t, fleet))
	r.Image = h.site("1")
	h.put(r)
	h.write("shop", "/www/conf", "mine")
	return h
}

func TestCopiedFilesFollowFailuresRestoresAndKeptVolumes(t *testing.T) {
	h := runSite(t, apitest.New(t), apitypes.AppRequest{Volume: &state.VolumeSpec{Size: 32 << 20}})
	h.refuses(apitypes.AppRequest{Image: h.site("2")}, 422, `"/www/code", "/www/only-2", "/www/only-1"`)
	h.put(apitypes.AppRequest{Image: h.site("2"), ImageFiles: state.ImageFilesKeep})
	if a := h.status(); !hasWarning(&a, apitypes.WarnFilesHidden) || !slices.Equal(a.Volume.Automatic, []string{"/www"}) {
		t.Errorf("with hidden files, the app has the warnings %v and the volume %+v", a.Warnings, a.Volume)
	}

	h.copyFault = "no room"
	h.put(apitypes.AppRequest{ImageFiles: state.ImageFilesCopy})
	h.settle()
	h.serves("without a copy", "1 mine")
	if a := h.status(); a.Failed == nil || !shownToCustomers(scheduler.OldVersion+a.Failed.Reason) ||
		!hasWarning(&a, apitypes.WarnFilesHidden) {
		t.Errorf("without a copy, the app has the failure %+v and the warnings %v", a.Failed, a.Warnings)
	}
	h.copyFault = ""
	if a := h.put(apitypes.AppRequest{Image: h.site("3")}); !hasWarning(a, apitypes.WarnFilesRemain) {
		t.Errorf("after the image has lost a file, the warnings are %v", a.Warnings)
	}
	h.settle()
	h.serves("with a copy", "3 mine")

	call[any](h.b, "POST", shopPath+"/volume/restore", apitypes.VolumeRestore{}, 200)
	h.settle()
	h.serves("after a restore of the copy with the first code", "3 mine")

	h.broken = h.site("4")
	h.put(apitypes.AppRequest{Image: h.broken})
	h.settle()
	h.serves("after a version that does not start", "3 mine")

	call[any](h.b, "DELETE", shopPath, nil, 204)
	h.settle()
	if a := h.put(apitypes.AppRequest{Image: h.site("5")}); a.Volume.Size != 32<<20 || !hasWarning(a, apitypes.WarnVolumeReused) ||
		hasWarning(a, apitypes.WarnVolumeGrows) {
		t.Errorf("the next app has the volume %+v and the warnings %v", a.Volume, a.Warnings)
	}
	h.settle()
	h.serves("in the next app", "5 mine")
	if used := usedImages(state.ReadAll(h.b.View())); !used[h.b.catalogs.Now().Apps["shop"].Policy.Seed.Digest] {
		t.Error("the nodes delete the list of the first files")
	}
	if a := h.put(apitypes.AppRequest{ImageFiles: state.ImageFilesKeep}); len(a.Warnings) > 0 {
		t.Errorf("files that were copied count as hidden: %v", a.Warnings)
	}
}

func TestARestoreBringsOverwrittenFilesBackOnlyWithKeep(t *testing.T) {
	h := runSite(t, apitest.New(t), apitypes.AppRequest{})
	h.put(apitypes.AppRequest{Image: h.site("2"), ImageFiles: state.ImageFilesCopy})
	h.put(apitypes.AppRequest{ImageFiles: state.ImageFilesKeep})
	if a := h.put(apitypes.AppRequest{Image: h.site("1")}); !hasWarning(a, apitypes.WarnFilesHidden) {
		t.Error("the volume has the second code, but the first image gets no warning")
	}
	h.put(apitypes.AppRequest{Image: h.site("2")})
	call[any](h.b, "POST", shopPath+"/volume/restore", apitypes.VolumeRestore{}, 200)
	h.settle()
	h.serves("after the restore", "1 mine")
	h.put(apitypes.AppRequest{ImageFiles: state.ImageFilesCopy})
	if h.serves("with copy again", "2 mine"); h.replicaOf("shop").copies != 1 {
		t.Error("the restored files were replaced without a copy")
	}
}

func TestAKeptVolumeHidesNoCodeEither(t *testing.T) {
	h := runSite(t, apitest.New(t), apitypes.AppRequest{})
	call[any](h.b, "DELETE", shopPath, nil, 204)
	h.refuses(apitypes.AppRequest{Image: h.site("2")}, 422, "body.image_files")
	parent := h.upload("/www/inner /other", "www/code", "1", "www/conf", "default", "www/only-1", "1")
	a := h.put(apitypes.AppRequest{Image: parent, Volume: &state.VolumeSpec{Size: 2 << 30}})
	if !hasWarning(a, apitypes.WarnVolumeGrows) || !slices.Equal(a.Volume.Automatic, []string{"/other", "/www"}) {
		t.Errorf("the next app has the volume %+v and the warnings %v", a.Volume, a.Warnings)
	}
	h.serves("in the next app", "1 mine")
}

func TestANamedFolderNeedsNoChoice(t *testing.T) {
	named := apitypes.AppRequest{Volume: &state.VolumeSpec{Path: "/www"}}
	h := runSite(t, apitest.New(t), named)
	if named.Image = h.site("2"); !hasWarning(h.put(named), apitypes.WarnFilesHidden) {
		t.Error("the update has no warning")
	}
}

func TestAHostOfTheLastReleaseGetsNothingThatItWouldIgnore(t *testing.T) {
	h := runSite(t, apitest.New(t), apitypes.AppRequest{})
	h.level = hostapi.MinLevel
	h.tell()
	h.refuses(apitypes.AppRequest{Image: h.site("2"), ImageFiles: state.ImageFilesCopy}, 409, "--image-files keep")
	h.put(apitypes.AppRequest{Image: h.upload("/srv/db/data"), ImageFiles: state.ImageFilesKeep})
	parent := h.upload("/srv/db")
	h.refuses(apitypes.AppRequest{Image: parent}, 409, "--no-volume")
	call[any](h.b, "POST", shopPath+"/check", apitypes.AppRequest{NoVolume: true}, 200)
	h.put(apitypes.AppRequest{Image: parent, NoVolume: true})
	if a := h.put(apitypes.AppRequest{Image: h.upload("/new")}); !hasWarning(a, apitypes.WarnFolderNotKept) {
		t.Errorf("after --no-volume, the app has the folders %q and the warnings %v", a.VolumeFolders, a.Warnings)
	}
}

func TestAnAppOfTheLastReleaseCatchesUp(t *testing.T) {
	h := runSite(t, apitest.NewUpgraded(t, fsm.Floor), apitypes.AppRequest{})
	h.refuses(apitypes.AppRequest{ImageFiles: state.ImageFilesKeep}, 409, "format")
	if a := h.put(apitypes.AppRequest{Image: h.site("2")}); !hasWarning(a, apitypes.WarnFilesHidden) {
		t.Errorf("before the upgrade is final, the warnings are %v", a.Warnings)
	}
	stored, _ := state.Apps.Object(h.b.View(), "shop")
	if strings.Contains(stored.Data, "volume_policy") || strings.Contains(stored.Data, "hidden") {
		t.Errorf("before the upgrade is final, the app is stored as %s", stored.Data)
	}
	files := []string{"www/code", "2", "www/conf", "default", "www/only-2", "2"}
	ignored, _ := state.Apps.Decode(stored) // as 0.11 has stored an update to an image with another folder
	ignored.Image, _, _ = h.b.images.Describe(t.Context(), h.upload("/www /uploads", files...))
	ignored.Version++
	h.b.Apply(state.Apps.Put("shop", ignored, stored))
	h.settle()

	h.b.Apply(fsm.FinishUpgrade{Format: fsm.Format})
	next := apitypes.AppRequest{Image: h.upload("/www /uploads", append(files, "version", "3")...)}
	h.refuses(next, 422, `VOLUME "/uploads"`)
	next.DiscardFiles = true
	h.refuses(next, 422, "body.image_files") // the volume still has the first code
	next.ImageFiles = state.ImageFilesCopy
	if a := h.put(next); !slices.Equal(a.Volume.Automatic, []string{"/uploads", "/www"}) {
		t.Errorf("the automatic folders are %q", a.Volume.Automatic)
	}
	h.serves("after the choice", "2 mine")
}

func TestTemporaryFoldersGetNoVolume(t *testing.T) {
	inMemory(t)
	h := newVolumeHost(t, newBed(t))
	links := []string{"var/run", "-> /run", "sockets", "-> var/run/app", "data", "-> /srv/data", "srv/data/code", "1"}
	const temporary = "/tmp /tmp/a /run /var/run/app /var/tmp/a /var/cache /sockets"
	java := apitypes.AppRequest{Image: h.upload(temporary, links...), Backs: 2, Volume: &state.VolumeSpec{Size: 32 << 20}}
	a := call[apitypes.AppStatus](h.b, "PUT", "/v1/apps/java", java, 200)
	if a.Volume != nil || !hasWarning(&a, apitypes.WarnFilesLost) {
		t.Errorf("the app has the volume %+v and the warnings %v", a.Volume, a.Warnings)
	}
	call[any](h.b, "PUT", "/v1/apps/java", apitypes.AppRequest{Image: h.upload("/data")}, 422) // it has two replicas
	a = *h.put(apitypes.AppRequest{Image: h.upload(temporary+" /var/cache/app /tmpl /data /srv/data/inner", links...)})
	if !slices.Equal(a.Volume.Automatic, []string{"/data", "/tmpl", "/var/cache/app"}) || len(a.Warnings) > 0 {
		t.Errorf("the app has the volume %+v and the warnings %v", a.Volume, a.Warnings)
	}
	if got := h.replicaOf("shop").read("/data/code"); got != "1" {
		t.Errorf("the folder behind a link begins with %q", got)
	}
	h.refuses(apitypes.AppRequest{Failover: new(true)}, 422, "temporary")
	h.refuses(apitypes.AppRequest{SetFiles: map[string][]byte{"/data/code/file": {1}}}, 422, "a file in the image")
	r := apitypes.AppRequest{Image: a.Image, NoVolume: true, Volume: &state.VolumeSpec{Path: "/tmp"}, Failover: new(true)}
	if v := call[apitypes.AppStatus](h.b, "PUT", "/v1/apps/named", r, 200).Volume; !v.Temporary || !v.Failover {
		t.Errorf("the volume is %+v", v)
	}
	r.VolumeFolders, r.Failover, r.DiscardFiles = []string{"/data"}, nil, true
	if v := call[apitypes.AppStatus](h.b, "PUT", "/v1/apps/named", r, 200).Volume; v.Failover {
		t.Error("the agreement also covers a folder with data")
	}
}

func TestAnAppWithoutAVolumeRunsOnAnyHostWhateverItsChoice(t *testing.T) {
	inMemory(t)
	h := newVolumeHost(t, newBed(t))
	h.level = hostapi.MinLevel
	h.tell()
	h.put(apitypes.AppRequest{Image: h.upload("", "code", "1"), ImageFiles: state.ImageFilesCopy})
	if got := h.replicaOf("shop").read("/code"); got != "1" {
		t.Errorf("the app has the code %q", got)
	}
}

func TestAnImageThatCannotBeComparedCountsAsChanged(t *testing.T) {
	h := runSite(t, apitest.New(t), apitypes.AppRequest{})
	h.b.imageReadTime = 0
	h.refuses(apitypes.AppRequest{Image: h.site("2")}, 422, "could not be compared")
	if a := h.put(apitypes.AppRequest{Image: h.site("2"), ImageFiles: state.ImageFilesKeep}); !hasWarning(a, apitypes.WarnFilesHidden) {
		t.Error("the update has no warning")
	}
	h.serves("with keep", "1 mine")
	h.put(apitypes.AppRequest{ImageFiles: state.ImageFilesCopy})
	if h.serves("with copy", "2 default"); h.replicaOf("shop").copies != 1 {
		t.Error("the files were replaced without a copy")
	}
}

func TestABusyNodeDoesNotGuessWhichFilesHaveChanged(t *testing.T) {
	h := runSite(t, apitest.New(t), apitypes.AppRequest{})
	update := apitypes.AppRequest{Image: h.site("2"), ImageFiles: state.ImageFilesCopy}
	h.b.imageReadTime = 0
	for range maxImageReads {
		h.b.imageReads <- struct{}{}
	}
	h.refuses(update, 503, "try again")
	<-h.b.imageReads
	h.b.imageReadTime = defaultImageReadTime
	h.put(update)
	h.serves("after the second attempt", "2 mine")
}
