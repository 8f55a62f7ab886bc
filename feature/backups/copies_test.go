package backups

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/sharedconfig"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

const copyBytes = 100_000

// voterWithVolume is a voter in a fleet with one volume, which gets a new copy before each backup.
type voterWithVolume struct {
	*filestore.Replicator
	t       *testing.T
	fleet   *apitest.Fleet
	dataDir string
	home    backup.Home
	key     backup.Key
	plan    *plan
	volume  shared.AppVolume
	free    uint64
	day     int
	exports int
}

func newVoterWithVolume(t *testing.T, keep int) *voterWithVolume {
	v := &voterWithVolume{t: t, fleet: apitest.New(t), dataDir: t.TempDir(), free: 1 << 39}
	v.fleet.Form()
	v.plan = &plan{BackupSchedule: shared.BackupSchedule{Folder: t.TempDir(), Keep: &keep}, fleet: "f", epoch: 1}
	v.home = backup.Home{Folder: v.plan.Folder, KeyDir: t.TempDir()}
	v.changeKey()
	v.Replicator = filestore.NewReplicator(filestore.Options{Node: "n1", DataDir: v.dataDir, Peers: func() []filestore.Peer { return nil }})
	v.Add(nil, []filestore.Blobs{{
		Name: shared.AppFilesDir,
		Wanted: func() (names []string) {
			for _, blob := range shared.AppVolumeCopies(v.fleet.View()) {
				names = append(names, filepath.Base(blob.Path))
			}
			return names
		},
		Open: func(_ context.Context, name string) (*os.File, error) {
			v.exports++
			return os.Open(filepath.Join(v.dataDir, shared.AppFilesDir, name))
		},
	}})
	return v
}

func (v *voterWithVolume) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

func (v *voterWithVolume) changeKey() {
	key, err := backup.NewCourier()
	v.must(err)
	v.key, v.plan.Recipients = key.Key(), []string{key.Recipient()}
}

func (v *voterWithVolume) BackupWithout(recipients []string, separate filestore.Separate) (func(io.Writer) error, error) {
	to, err := backup.ParseRecipients(recipients)
	from := backup.Source{Header: backup.Header{Fleet: "f", Node: "n1", Epoch: 1}, View: v.fleet.View()}
	from.Files = func(w io.Writer) error { return v.ExportWithout(v.t.Context(), w, separate) }
	return func(w io.Writer) error { return from.Write(w, to) }, err
}

// nextDay makes a copy and a backup.
func (v *voterWithVolume) nextDay() *result {
	v.day++
	data := bytes.Repeat([]byte{byte(v.day)}, copyBytes)
	name, copies := fmt.Sprintf("%x", sha256.Sum256(data)), &v.volume.Copies
	v.must(filestore.ImportBlob(v.dataDir, filepath.Join(shared.AppFilesDir, name), bytes.NewReader(data)))
	copies.Previous = copies.Newest
	copies.Newest.Archive.Digest, copies.Newest.Archive.Size = "sha256:"+name, copyBytes
	v.fleet.Apply(shared.AppVolumes.Put("db", v.volume, nil))
	node := featuretest.Node(v.fleet, feature.Node{Extras: feature.Extras{feature.Backups{Blobs: v, Home: v.home}}, Now: time.Now})
	space := func(string) (free, total uint64, err error) { return v.free, 1 << 40, nil }
	made, err := (&job{node: &node, plan: v.plan, space: space, progress: func() {}}).run(v.t.Context())
	v.must(err)
	return made
}

// wantRestored restores the copies of a backup, and checks from which days they are.
func (v *voterWithVolume) wantRestored(file string, missing int, days ...int) {
	v.t.Helper()
	data, err := os.ReadFile(file)
	v.must(err)
	var archive bytes.Buffer
	content, err := backup.Read(bytes.NewReader(data), v.key, &archive)
	v.must(err)
	content.FindCopies(filepath.Dir(file))
	restored := v.t.TempDir()
	v.must(errors.Join(filestore.Import(restored, &archive), content.ImportCopies(restored)))
	paths, _ := filepath.Glob(filepath.Join(restored, shared.AppFilesDir, "*"))
	var got []int
	for _, path := range paths {
		blob, err := os.ReadFile(path)
		v.must(err)
		got = append(got, int(blob[0]))
	}
	slices.Sort(got)
	if !slices.Equal(got, days) || len(content.Files.Missing) != missing || len(data) >= copyBytes {
		v.t.Errorf("a backup of %d bytes restores the days %v, want %v; it lacks %q", len(data), got, days, content.Files.Missing)
	}
}

func (v *voterWithVolume) copies() []string {
	paths, _ := filepath.Glob(v.plan.Folder + "/*-copies/*.age")
	return paths
}

func TestEachCopyOfAVolumeIsStoredOnce(t *testing.T) {
	v := newVoterWithVolume(t, 3)
	var files []string
	for range 6 {
		files = append(files, v.nextDay().File)
	}
	if len(v.copies()) != 4 || v.exports != 6 {
		t.Errorf("after %d exports, three backups have the copies %q", v.exports, v.copies())
	}
	v.wantRestored(files[3], 0, 3, 4)
	v.wantRestored(files[5], 0, 5, 6)

	v.changeKey()
	newest := v.nextDay().File
	v.wantRestored(newest, 0, 6, 7)
	for _, path := range v.copies() {
		v.must(os.Truncate(path, copyBytes))
	}
	v.wantRestored(newest, 2)
}

func TestOldBackupsLoseTheirCopiesAtTheLimit(t *testing.T) {
	v := newVoterWithVolume(t, 14)
	limit := sharedconfig.Keys{shared.MaxCopyBytesKey: strconv.Itoa(2 * 35 * copyBytes / 10)}
	for n := range v.fleet.View().Members() {
		v.fleet.Apply(fsm.Batch{Ops: sharedconfig.Publish(v.fleet.View(), n.ID, limit)})
	}
	var files []string
	for range 6 {
		files = append(files, v.nextDay().File)
	}
	v.wantRestored(files[2], 2)
	v.wantRestored(files[3], 1, 4)
	v.wantRestored(files[5], 0, 5, 6)
}

func TestCopiesLeaveRoomForTheBackupOfTheState(t *testing.T) {
	v := newVoterWithVolume(t, 14)
	v.nextDay()
	v.nextDay()
	complete := v.nextDay().File
	v.free = 2 * reservedBytes
	v.nextDay()
	if made := v.nextDay(); !strings.Contains(made.Missing, "no room") || len(v.copies()) != 2 {
		t.Errorf("on a nearly full disk, the backup lacks %q, and the folder has %q", made.Missing, v.copies())
	}
	v.wantRestored(complete, 0, 2, 3)
}

func TestTheNodesOwnKeyOpensItsCopiesUntilItWipesThem(t *testing.T) {
	v := newVoterWithVolume(t, 3)
	v.plan.Recipients = nil
	v.nextDay()
	v.plan.keyRotation++
	newest := v.nextDay().File
	var err error
	v.key, err = v.home.Key()
	v.must(err)
	v.wantRestored(newest, 0, 1, 2)
	if len(v.copies()) != 3 {
		t.Errorf("the first copy was not encrypted again after a rotation of keys: %q", v.copies())
	}

	other := newVoterWithVolume(t, 3)
	other.nextDay()
	v.must(backup.Home{Folder: v.home.Folder, KeyDir: other.home.KeyDir}.Wipe("f"))
	v.wantRestored(newest, 0, 1, 2)
	v.must(v.home.Wipe("f"))
	if left, _ := os.ReadDir(v.home.Folder); len(left) > 0 {
		t.Errorf("a retired node leaves %v", left)
	}
}

func TestABackupThatLacksVolumesIsAProblemUntilOneHasThem(t *testing.T) {
	v := newVoterWithVolume(t, 14)
	v.fleet.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1"}})
	node := featuretest.Node(v.fleet, feature.Node{Extras: feature.Extras{feature.Backups{Blobs: v, Home: v.home}}})
	m, enough := &monitor{node: &node}, v.free
	for _, free := range []uint64{enough, 2 * reservedBytes, enough} {
		v.free = free
		v.fleet.Apply(results.Put("n1", *v.nextDay(), nil))
		problem, shown := m.failing(time.Now()), m.status().Nodes[0].Error
		if lacks := free != enough; strings.Contains(problem, "no room") != lacks || (shown != "") != lacks {
			t.Errorf("with %d bytes free, the problem is %q, and the voter's error %q", free, problem, shown)
		}
	}
}
