package apps

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestWhatWouldLoseTheDataOfAVolumeIsRefused(t *testing.T) {
	b := newBed(t)
	b.runShop()
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Volume: &state.VolumeSpec{Path: "/proc/x"}}, 422)
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Volume: &state.VolumeSpec{Path: "/data"}}, 200)
	for _, r := range []apitypes.AppRequest{{Backs: 2}, {Volume: &state.VolumeSpec{Path: "/other"}}, {Before: []string{"migrate"}}} {
		call[any](b, "PUT", "/v1/apps/shop", r, 422)
	}
	call[any](b, "POST", "/v1/apps/shop/transfer", apitypes.AppTransfer{Account: "bob"}, 409)
	call[any](b, "POST", "/v1/apps/shop/tasks", apitypes.TaskRequest{Command: []string{"migrate"}}, 409)
}

// annsVolume returns a fleet in which the customer ann runs shop with a volume, the host of that volume, and her request.
func annsVolume(t *testing.T) (*bed, *machine, apitypes.AppRequest) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	m := b.join(apitypes.Invitation{Role: state.AppHost})
	m.tell()
	image := b.admit("ann", state.AppQuota{Apps: 2, CPU: 2, Memory: 1 << 30, Disk: 2 << 30})
	request := apitypes.AppRequest{Image: image, Disk: 1 << 20, Volume: &state.VolumeSpec{Path: "/data"}}
	b.as("ann", "PUT", "/v1/apps/shop", request, 200)
	b.plan1(m)
	return b, m, request
}

// sendVolume does the job of saving the only volume of this host.
func (m *machine) sendVolume(content string) {
	m.b.t.Helper()
	job := assign.ForHost(state.ReadAll(m.b.View()), m.id).Backs[0].Volume.Save
	if err := m.SaveVolume(m.b.t.Context(), job, strings.NewReader(content)); err != nil {
		m.b.t.Fatal(err)
	}
}

func TestSavesNeverLockACustomerOutOfHisRestore(t *testing.T) {
	b, m, _ := annsVolume(t)
	for range maxUploads {
		b.as("ann", "POST", "/v1/apps/shop/volume/save", nil, 200)
		m.sendVolume("little")
	}
	b.as("ann", "POST", "/v1/apps/shop/volume/save", nil, 409)
	b.as("ann", "POST", "/v1/apps/shop/volume/load", strings.NewReader("little"), 200)
}

func TestAVolumeOnlyGainsFoldersAndSize(t *testing.T) {
	b, m, request := annsVolume(t)
	put := func(status int, size int64, first string, more ...string) {
		t.Helper()
		r := apitypes.AppRequest{Volume: &state.VolumeSpec{Path: first, Size: size}, VolumeFolders: more, DiscardFiles: true}
		call[any](b, "PUT", "/v1/apps/shop", r, status)
	}
	put(200, 0, "/logs", "/data")
	put(422, 0, "/data")
	put(422, 0, "/data", "/logs", "/data/inner")
	put(422, 1<<29, "")
	b.as("ann", "PUT", "/v1/apps/shop", apitypes.AppRequest{Volume: &state.VolumeSpec{Size: 3 << 30}}, 409) // her quota
	put(409, 11<<30, "")                                                                                    // the host's offer
	put(200, 3<<29, "")
	b.plan1(m)
	back := m.want.Backs[0]
	if f := back.Folders; f.Volume.Path != "/data" || f.Volume.Size != 3<<29 || f.Volume.Hold || !slices.Equal(f.Paths, []string{"/logs"}) {
		t.Errorf("the host is assigned %+v", f)
	}

	b.as("ann", "DELETE", "/v1/apps/shop", nil, 204)
	request.Volume, request.VolumeFolders = &state.VolumeSpec{Path: "/logs", Size: 3 << 29}, []string{"/data"}
	b.as("ann", "PUT", "/v1/apps/shop", request, 200)
	if v := call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200).Volume; !v.Reused || v.Path != "/data" {
		t.Errorf("with its folders in another order, the app has the volume %+v", v)
	}
}

func TestAnUpdateThatWouldHideWrittenFilesIsRefused(t *testing.T) {
	b, m, request := annsVolume(t)
	request.Volume = nil
	call[any](b, "PUT", "/v1/apps/blog", request, 200)
	b.plan1(m)
	for _, app := range []string{"shop", "blog"} { // with a volume, and without one
		path := "/v1/apps/" + app
		r := apitypes.AppRequest{Volume: &state.VolumeSpec{Path: "/data"}, VolumeFolders: []string{"/uploads"}}
		call[any](b, "POST", path+"/check", r, 422)
		if p := call[wire.Problem](b, "PUT", path, r, 422); !strings.Contains(p.Detail, "/uploads") {
			t.Errorf("the refusal does not name the folder: %+v", p)
		}
		r.DiscardFiles = true
		call[any](b, "PUT", path, r, 200)
		r.DiscardFiles = false
		call[any](b, "PUT", path, r, 200)
	}
}

// archiveOf returns an archive that is a little larger than kB kilobytes.
func archiveOf(t *testing.T, kB int64) []byte {
	t.Helper()
	var out bytes.Buffer
	z, content := gzip.NewWriter(&out), make([]byte, kB*1000)
	_, _ = rand.Read(content) // it never fails
	w := tar.NewWriter(z)
	headerErr := w.WriteHeader(&tar.Header{Name: "data", Size: kB * 1000})
	_, err := w.Write(content)
	if err := errors.Join(headerErr, err, w.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestOnlyAWholeArchiveBecomesACopy(t *testing.T) {
	b, m, _ := annsVolume(t)
	job, whole := call[apitypes.AppVolume](b, "POST", "/v1/apps/shop/volume/copy", nil, 200).CopyJob, archiveOf(t, 3)
	for _, body := range [][]byte{[]byte("x"), whole[:2000], whole[:len(whole)-1]} {
		if err := m.SaveVolume(t.Context(), job, bytes.NewReader(body)); err == nil || !strings.Contains(err.Error(), "unusable") {
			t.Errorf("a damaged archive of %d bytes: %v", len(body), err)
		}
	}
	if checkArchive(bytes.NewReader(whole), 2000) == nil {
		t.Error("an archive is unpacked beyond the limit")
	}
}

func TestCopiesStayWithinTheirBound(t *testing.T) {
	b, m, _ := annsVolume(t)
	b.limitCopies(20_000)
	b.as("ann", "POST", "/v1/apps/shop/volume/restore", apitypes.VolumeRestore{}, 409)
	for _, step := range []struct{ size, newest, previous int64 }{{3, 3, 0}, {4, 4, 3}, {11, 4, 3}, {8, 8, 4}} {
		job := call[apitypes.AppVolume](b, "POST", "/v1/apps/shop/volume/copy", nil, 200).CopyJob
		err := m.SaveVolume(t.Context(), job, bytes.NewReader(archiveOf(t, step.size)))
		if refused := err != nil && strings.Contains(err.Error(), "max_copy_bytes"); refused != (step.size > 10) {
			t.Errorf("a copy of %d kB: %v", step.size, err)
		}
		c := state.ReadAll(b.View())
		newest, previous := c.Volumes["shop"].Copies.Newest.Archive, c.Volumes["shop"].Copies.Previous.Archive
		used := usedImages(c)
		if newest.Size/1000 != step.newest || previous.Size/1000 != step.previous || !used[newest.Digest] || !used[previous.Digest] {
			t.Errorf("after a copy of %d kB, the nodes keep %v of %v and %v", step.size, used, newest, previous)
		}
		backedUp := shared.AppVolumeCopies(b.View())
		if backedUp[0].Size != newest.Size || !used["sha256:"+filepath.Base(backedUp[0].Path)] {
			t.Errorf("backups know the copies as %v", backedUp)
		}
		if room := c.RoomForCopies(&state.Volume{Place: "other"}, 10_000); room != 10_000-newest.Size {
			t.Errorf("another volume has room for %d bytes", room)
		}
	}
}

func TestACancelledRestoreLeavesTheAppItsData(t *testing.T) {
	b, m, _ := annsVolume(t)
	const path = "/v1/apps/shop/volume/"
	job := call[apitypes.AppVolume](b, "POST", path+"copy", nil, 200).CopyJob
	if err := m.SaveVolume(t.Context(), job, bytes.NewReader(archiveOf(t, 1))); err != nil {
		t.Fatal(err)
	}
	job = call[apitypes.AppVolume](b, "POST", path+"restore", apitypes.VolumeRestore{}, 200).Job
	m.tell()
	b.plan1()
	old := state.ReadAll(b.View()).Volumes["shop"].Old
	b.as("ann", "DELETE", path+"jobs/another", nil, 409)
	b.as("ann", "DELETE", path+"jobs/"+job, nil, 204)
	b.plan1()
	if backs := assign.ForHost(state.ReadAll(b.View()), m.id).Backs; len(backs) != 1 || backs[0].ID != old || backs[0].Volume.Hold {
		t.Errorf("the data is in %q, and the host is assigned %+v", old, backs)
	}
}

func TestTheSettingsDecideWhetherAVolumeIsFrozen(t *testing.T) {
	b, m, _ := annsVolume(t)
	version := b.shop().Version
	freezes := func(r apitypes.AppRequest, want bool) {
		t.Helper()
		shown := call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", r, 200)
		assigned := assign.ForHost(state.ReadAll(b.View()), m.id).Backs[0].Volume
		if assigned.Freeze != want || shown.Volume.LiveCopy != want || shown.Version != version {
			t.Errorf("version %d has the volume %+v, and its host is assigned %+v", shown.Version, shown.Volume, assigned)
		}
	}
	freezes(apitypes.AppRequest{}, true)
	freezes(apitypes.AppRequest{StopForCopy: new(true)}, false) // now it is stored like an app of an earlier release
	freezes(apitypes.AppRequest{DailyCopy: new(true)}, false)
	freezes(apitypes.AppRequest{DailyCopy: new(false), StopForCopy: new(false)}, true)
}

func TestEveryVolumeIsCopiedDailyUnlessThatIsTurnedOff(t *testing.T) {
	b, _, _ := annsVolume(t)
	want := func(r apitypes.AppRequest, daily, liveOnly bool) {
		t.Helper()
		if v := call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", r, 200).Volume; v.DailyCopy != daily || v.LiveDailyCopy != liveOnly {
			t.Errorf("the volume is %+v", v)
		}
	}
	asInTheLastRelease := func() {
		a := b.shop()
		a.DailyCopy, a.NoDailyCopy, a.CopyMode = false, false, state.CopyStopped
		b.Apply(state.Apps.Put("shop", *a, nil))
	}
	want(apitypes.AppRequest{}, true, false)
	want(apitypes.AppRequest{DailyCopy: new(false)}, false, false)
	want(apitypes.AppRequest{Restart: true, StopForCopy: new(true)}, false, false)
	for _, allowsRestart := range []apitypes.AppRequest{{DailyCopy: new(true)}, {StopForCopy: new(true)}} {
		asInTheLastRelease()
		want(apitypes.AppRequest{Restart: true}, true, true)
		want(allowsRestart, true, false)
	}
}

func TestAFullVolumeIsAnnouncedOnce(t *testing.T) {
	b, m, _ := annsVolume(t)
	warningAt := func(percent int) uint64 {
		m.says = func(_ hostapi.Back, p *hostapi.Place) {
			p.VolumeUse = hostapi.VolumeUse{Size: 1 << 30, Percent: percent}
		}
		m.tell()
		b.plan1()
		if problem := b.scheduler.FullVolumeProblem(); (problem != "") != (percent >= 80) {
			t.Errorf("at %d %%, the problem is %q", percent, problem)
		}
		if o, exists := customers.KindFullVolume.Object(b.View(), "shop"); exists {
			return o.Revision
		}
		return 0
	}
	if before, first := warningAt(79), warningAt(80); before != 0 || first == 0 || warningAt(10) != first || warningAt(99) != first {
		t.Error("the warning is early, missing or repeated")
	}
	b.later(2 * time.Hour)
	if warningAt(10) != 0 {
		t.Error("the warning stays, so there would be none the next time")
	}
}

func TestTheNumberOfBackupsDoesNotShrinkTheRoomForCopies(t *testing.T) {
	b, _, _ := annsVolume(t)
	b.limitCopies(9000)
	b.Apply(shared.BackupSchedules.Put("fleet", shared.BackupSchedule{Keep: new(14)}, nil))
	if room := b.roomForCopies(&state.Volume{}); room != 4500 {
		t.Errorf("with 14 backups, copies may take %d of 9000 bytes", room)
	}
}

func TestAJobTakesOneUploadAtATime(t *testing.T) {
	b, m, _ := annsVolume(t)
	exec := call[state.AppExec](b, "POST", "/v1/apps/shop/execs", apitypes.ExecRequest{Command: []string{"dump"}}, 200).ID
	save := call[apitypes.AppVolume](b, "POST", "/v1/apps/shop/volume/save", nil, 200).Job
	for job, send := range map[string]func(context.Context, string, io.Reader) error{exec: m.SendExec, save: m.SaveVolume} {
		unlock, err := b.lockUpload(t.Context(), m.id, job)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		if err := send(ctx, job, strings.NewReader("second")); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a second upload for %s does not wait: %v", job, err)
		}
		cancel()
		unlock()
	}
}

func TestTheOriginalRequestFindsAGrownVolume(t *testing.T) {
	b, m, original := annsVolume(t)
	grown := apitypes.AppRequest{Volume: &state.VolumeSpec{Path: "/data", Size: 3 << 29}, VolumeFolders: []string{"/a"}, DiscardFiles: true}
	b.as("ann", "PUT", "/v1/apps/shop", grown, 200)
	b.plan1(m)
	b.as("ann", "DELETE", "/v1/apps/shop", nil, 204)
	b.as("ann", "PUT", "/v1/apps/shop", original, 200)
	if a := state.ReadAll(b.View()).Apps["shop"]; a.Reuses == "" || a.Volume.Size != 3<<29 || !slices.Equal(a.Folders, []string{"/a"}) {
		t.Errorf("the new app is %+v", a)
	}
}

func TestANewVolumeNeedsRoomForItsCopy(t *testing.T) {
	b, m, request := annsVolume(t)
	job := call[apitypes.AppVolume](b, "POST", "/v1/apps/shop/volume/copy", nil, 200).CopyJob
	if err := m.SaveVolume(t.Context(), job, bytes.NewReader(archiveOf(t, 3))); err != nil {
		t.Fatal(err)
	}
	b.limitCopies(2 * 512 << 20)
	b.as("ann", "PUT", "/v1/apps/shop", request, 200) // it has its volume already
	for _, c := range []struct {
		size   int64
		daily  *bool
		status int
	}{{513 << 20, nil, 422}, {512 << 20, nil, 422}, {512 << 20, new(false), 200}} {
		request.Volume, request.DailyCopy = &state.VolumeSpec{Path: "/data", Size: c.size}, c.daily
		b.as("ann", "PUT", "/v1/apps/blog", request, c.status)
	}
	b.as("ann", "DELETE", "/v1/apps/blog", nil, 204)
	request.Volume, request.DailyCopy = &state.VolumeSpec{Path: "/data", Size: 256 << 20}, nil
	b.as("ann", "PUT", "/v1/apps/wiki", request, 200)
}
