package apps

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/filetree"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/apphost/tarball"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// volumeHost is an app host that fills, copies and loads volumes with the code of a real one, but in plain folders and without containers.
type volumeHost struct {
	*machine
	t         *testing.T
	dir       string
	replicas  map[string]*fakeReplica // by place
	copyFault string                  // with which all copies fail
	broken    string                  // digest of an image that does not start
}

// fakeReplica has the files that a container would see.
type fakeReplica struct {
	started string            // the assignment's image, folders and merge
	image   string            // the folder with its files
	folders map[string]string // of the volume
	report  hostapi.VolumeState
	copies  int
}

// inMemory makes the test's temporary folders in memory, because filling a volume syncs the whole file system.
func inMemory(t *testing.T) {
	t.Helper()
	testenv.NeedRoot(t)
	t.Setenv("TMPDIR", "/dev/shm")
	t.Setenv("GOTMPDIR", "/dev/shm")
}

func newVolumeHost(t *testing.T, b *bed) *volumeHost {
	t.Helper()
	b.start(b.catalogs.Run)
	h := &volumeHost{machine: b.join(apitypes.Invitation{Role: state.AppHost}), t: t, dir: t.TempDir(), replicas: map[string]*fakeReplica{}}
	h.says = h.carryOut
	h.tell()
	return h
}

func (h *volumeHost) check(errs ...error) {
	h.t.Helper()
	if err := errors.Join(errs...); err != nil {
		h.t.Fatal(err)
	}
}

// upload stores an image that declares these folders, and has the names and contents of files.
func (h *volumeHost) upload(folders string, files ...string) string {
	h.t.Helper()
	return call[apitypes.StoredImage](h.b, "POST", "/v1/app-images", imagetest.WithFiles(h.t, strings.Fields(folders), files...), 200).Digest
}

// settle lets the leader and the host take turns until new versions have proven themselves, or have failed.
func (h *volumeHost) settle() {
	h.t.Helper()
	for _, pause := range []time.Duration{0, 0, 0, state.FailedAfter + time.Second, live.StableAfter} {
		h.b.later(pause)
		_, err := h.b.scheduler.Plan(h.t.Context(), h.b.now().Add(-time.Hour))
		h.check(err)
		h.b.awaitCatalog()
		h.want = assign.ForHost(h.b.catalogs.Now(), h.id)
		h.tell()
	}
}

func (h *volumeHost) carryOut(b hostapi.Back, report *hostapi.Place) {
	r := h.replicas[b.ID]
	if r == nil {
		r = &fakeReplica{}
		h.replicas[b.ID] = r
	}
	want, dir := &placement.Replica{Back: b}, filepath.Join(h.dir, b.ID)
	if b.Folders != nil {
		want.Volume = &b.Folders.Volume
	}
	r.image = filepath.Join(h.dir, b.Image.Digest)
	if _, err := os.Stat(r.image); err != nil && !b.Ending {
		_, unpackErr := image.Unpack(h.t.Context(), h.fetch(b.Image), h.mkdir(r.image), 0, 1<<20)
		h.check(unpackErr)
	}
	if want.Files = r.image; want.Volume != nil && !b.Ending {
		volume := tarball.Volume{First: filepath.Join(dir, "data")}
		h.runJob(r, want.Volume, volume)
		if !want.Volume.Hold {
			h.start(r, want, dir, volume)
		}
	}
	report.Version, report.Volume = b.Version, r.report
	if b.Image.Digest == h.broken {
		report.State = hostapi.Failed
	}
}

func (h *volumeHost) runJob(r *fakeReplica, want *hostapi.Volume, volume tarball.Volume) {
	switch {
	case want.Copy != "" && want.Copy != r.report.Job:
		r.report.Job, r.report.Fault = want.Copy, h.copyFault
		if h.copyFault == "" {
			r.copies++
			h.check(tarball.Pipe(volume.Pack, func(archive io.Reader) error { return h.SaveVolume(h.t.Context(), want.Copy, archive) }))
		}
	case want.Load != "" && want.Load != r.report.Job:
		h.mkdir(volume.First)
		h.check(volume.Unpack(h.fetch(want.Archive)))
		r.report = hostapi.VolumeState{Exists: true, Job: want.Load}
	}
}

func (h *volumeHost) start(r *fakeReplica, want *placement.Replica, dir string, volume tarball.Volume) {
	if !r.report.Exists {
		h.mkdir(volume.First)
		h.check(volume.Seed(want.Files, want.Volume.Path))
		r.report.Exists = true
	}
	assigned := want.Image.Digest + strings.Join(want.VolumePaths(), " ")
	if merge := want.Volume.Merge; merge != nil {
		assigned += " merges " + merge.Seed.Digest
		if file := placement.SeedFile(dir, merge.Seed); merge.Seed.Digest != "" && assigned != r.started {
			h.check(os.WriteFile(file, h.fetch(merge.Seed).Bytes(), 0o600))
		}
	}
	if assigned != r.started {
		folders, err := want.FillVolume(dir, volume)
		h.check(err)
		r.started, r.folders = assigned, folders
	}
}

func (h *volumeHost) fetch(file hostapi.Image) *bytes.Buffer {
	var content bytes.Buffer
	h.check(h.Image(h.t.Context(), file, &content))
	return &content
}

func (h *volumeHost) mkdir(dir string) string {
	h.check(os.MkdirAll(dir, 0o755))
	return dir
}

// replicaOf returns the replica that serves an app.
func (h *volumeHost) replicaOf(app string) *fakeReplica {
	h.t.Helper()
	c := h.b.catalogs.Now()
	for _, p := range c.OfApp[app] {
		if p.Version == c.Apps[app].Version {
			return h.replicas[p.ID]
		}
	}
	h.t.Fatalf("no replica has version %d of %s: %v", c.Apps[app].Version, app, c.OfApp[app])
	return nil
}

// inVolume returns where a path of the container is on this machine, or "" if it is outside the volume.
func (r *fakeReplica) inVolume(path string) string {
	var folders []string
	for folder := range r.folders {
		folders = append(folders, folder)
	}
	if folder := filetree.Innermost(folders, path); folder != "" {
		return r.folders[folder] + strings.TrimPrefix(path, folder)
	}
	return ""
}

// read returns what the app reads at a path, "" if there is nothing.
func (r *fakeReplica) read(path string) string {
	file := r.inVolume(path)
	if file == "" {
		file = r.image + path
	}
	content, _ := os.ReadFile(file)
	return string(content)
}

// write writes a file as the app would, and fails unless it is in the volume.
func (h *volumeHost) write(app, path, content string) {
	h.t.Helper()
	file := h.replicaOf(app).inVolume(path)
	if file == "" {
		h.t.Fatalf("%s does not keep %s", app, path)
	}
	h.mkdir(filepath.Dir(file))
	h.check(os.WriteFile(file, []byte(content), 0o644))
}
