package apps

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/testutil/wait"
)

type files = map[string][]byte

// wantFiles checks the files and the variables that the next replica of the app shop would get.
func (b *bed) wantFiles(what string, want files, variables ...string) {
	b.t.Helper()
	c, environment := state.ReadAll(b.View()), b.shopVariables()
	got, err := hostapi.DecryptFiles(c.AssignedFiles(&state.Placement{Files: c.Apps["shop"].Files}), environment)
	if err != nil || !maps.EqualFunc(got, want, bytes.Equal) || !slices.Equal(slices.Sorted(maps.Keys(environment)), variables) {
		b.t.Errorf("%s: the files are %.40q (%v), and the variables %v", what, got, err, environment)
	}
	status := call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200)
	if !slices.Equal(status.Files, slices.Sorted(maps.Keys(want))) || !slices.Equal(status.Variables, variables) {
		b.t.Errorf("%s: the API lists %q and %q", what, status.Files, status.Variables)
	}
}

func TestFilesAreVersionedLikeVariables(t *testing.T) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	front, back := b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")}),
		b.join(apitypes.Invitation{Role: "back"})
	front.tell()
	back.tell()
	b.runShop()
	large := make([]byte, state.MaxFileBytes)
	_, _ = rand.Read(large) // it never fails
	first := files{"/etc/large": large, "/etc/empty": {}}
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{SetFiles: first}, 200)
	b.plan1(front, back)
	assigned := back.want.Backs[0]
	if _, err := back.open(assigned.ID, assigned.Environment); err == nil {
		t.Error("a host that does not know files can decrypt the environment, and would start the app without them")
	}
	environment, err := back.open(hostapi.EnvironmentID(assigned.ID, true), assigned.Environment)
	if got, _ := hostapi.DecryptFiles(assigned.ConfigFiles, environment); err != nil || !maps.EqualFunc(got, first, bytes.Equal) {
		t.Errorf("the host gets %.40q (%v)", got, err)
	}
	again, err := back.Assignments(t.Context(), hostapi.Refetch(back.want.Revision))
	if err != nil || !reflect.DeepEqual(again.Backs[0].ConfigFiles, assigned.ConfigFiles) {
		t.Errorf("a host that has restarted does not get the files again (%v)", err)
	}
	b.plan1() // the version becomes the release

	second := files{"/etc/large": []byte("hunter2 is the password"), "/etc/empty": {}}
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{SetFiles: files{"/etc/large": second["/etc/large"]}}, 200)
	b.wantFiles("after one file was replaced", second, "PASSWORD")
	for _, key := range b.shopVariables() {
		for o := range b.View().Objects(state.Apps.Name()) {
			if strings.Contains(o.Data, key) {
				t.Errorf("the app is stored with a secret: %s", o.Data)
			}
		}
	}
	for o := range b.View().Objects(state.FileParts.Name()) {
		if part, _ := state.FileParts.Decode(o); bytes.Contains(part.Data, []byte("hunter2")) {
			t.Error("a file is stored in plain text")
		}
	}
	b.Apply(b.rotation)
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Environment: map[string]string{"TZ": "UTC"}}, 200)
	b.wantFiles("after a rotation, and with other variables", second, "TZ")
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Memory: 64 << 20}, 200)
	b.wantFiles("after another change", second, "TZ")
	before := call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200).Version
	if after := call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{UnsetFiles: []string{"/etc/large"}},
		200).Version; after <= before {
		t.Errorf("the version is still %d after a file was removed", after)
	}
	b.wantFiles("after a file was removed", files{"/etc/empty": {}}, "TZ")
	b.plan1()
	call[any](b, "POST", "/v1/apps/shop/rollback", apitypes.AppRollback{}, 200)
	b.wantFiles("after a rollback", first, "PASSWORD")
	call[any](b, "POST", "/v1/apps/shop/transfer", apitypes.AppTransfer{Account: "bob"}, 200)
	b.wantFiles("after a transfer", nil)
	if b.plan1(); state.FileParts.Count(b.View()) > 0 {
		t.Error("the files of the earlier account are still stored")
	}
}

func TestAFileWithTheSameContentMakesNoNewVersion(t *testing.T) {
	b := newBed(t)
	digest := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200).Digest
	one, two := []byte("one"), []byte("two")
	for _, c := range []struct {
		what    string
		request apitypes.AppRequest
		version int
	}{
		{"a new app", apitypes.AppRequest{Image: digest, SetFiles: files{"/a": one, "/b": two}}, 1},
		{"one file again", apitypes.AppRequest{SetFiles: files{"/a": one}}, 1},
		{"everything again", apitypes.AppRequest{Environment: map[string]string{}, SetFiles: files{"/a": one, "/b": two}}, 1},
		{"the content of another file", apitypes.AppRequest{SetFiles: files{"/a": two, "/b": two}}, 2},
	} {
		if got := call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", c.request, 200).Version; got != c.version {
			t.Errorf("after %s, the version is %d, want %d", c.what, got, c.version)
		}
	}
	b.plan1()
	b.wantFiles("in the end", files{"/a": two, "/b": two})
	if n := state.FileParts.Count(b.View()); n != 2 {
		t.Errorf("%d parts are stored for two small files", n)
	}
}

func TestUnchangedAssignmentsHaveNoFiles(t *testing.T) {
	var polls sync.WaitGroup
	t.Cleanup(polls.Wait) // it runs after the server has closed, which answers a waiting host at once
	b, m, _ := annsVolume(t)
	b.as("ann", "PUT", "/v1/apps/shop", apitypes.AppRequest{SetFiles: files{"/conf": {}}}, 200)
	b.plan1(m)
	if len(m.want.Backs[0].ConfigFiles) != 1 {
		t.Fatalf("the host is assigned %+v", m.want.Backs)
	}
	b.later(time.Second)
	asked := b.now()
	polls.Go(func() {
		a, err := m.Assignments(context.WithoutCancel(t.Context()), m.want.Revision)
		if err != nil || a.Revision != m.want.Revision || len(a.Backs[0].ConfigFiles) > 0 {
			t.Errorf("the answer is %+v, %v", a, err)
		}
	})
	wait.Until(t, "the host waits", func() bool { return !b.snapshot().Contacts[m.id].Heard.Before(asked) })
}

func TestACustomerGivesANewAppAFile(t *testing.T) {
	b := newBed(t)
	digest := b.admit("ann", state.AppQuota{Apps: 1, CPU: 1, Memory: 1 << 30, Disk: 10 << 30})
	want := files{"/www/index.html": []byte("mine")}
	b.as("ann", "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: digest, SetFiles: want}, 200)
	b.wantFiles("a new app", want)
}

func TestAHostThatIsTooOldIsNamedAsTheCause(t *testing.T) {
	b, m, _ := annsVolume(t)
	const hint = "must be upgraded"
	for _, level := range []int{hostapi.MinLevel, hostapi.MinLevel - 1} {
		if err := m.Report(t.Context(), hostapi.Report{Level: level, Places: []hostapi.Place{m.place(m.want.Backs[0].ID)}}); err != nil {
			t.Fatal(err)
		}
		if status := b.as("ann", "GET", "/v1/apps/shop", nil, 200); strings.Contains(status, hint) != (level < hostapi.MinLevel) {
			t.Errorf("on a host of level %d, the app is %s", level, status)
		}
	}
	grown := apitypes.AppRequest{Volume: &state.VolumeSpec{Path: "/data", Size: 3 << 29}}
	if answer := b.as("ann", "PUT", "/v1/apps/shop", grown, 409); !strings.Contains(answer, hint) {
		t.Errorf("the answer is %s", answer)
	}
}

func TestWrongFilesAreRefused(t *testing.T) {
	b := newBed(t)
	digest := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200).Digest
	secret, many := []byte("hunter2"), files{}
	for i := range 16 {
		many[fmt.Sprint("/", i)] = secret
	}
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: digest, SetFiles: files{"/conf": secret}}, 200)
	call[any](b, "PUT", "/v1/apps/db", apitypes.AppRequest{Image: digest, Volume: &state.VolumeSpec{Path: "/var/data"}}, 200)
	at := func(path string) apitypes.AppRequest { return apitypes.AppRequest{SetFiles: files{path: secret}} }
	before := b.View().Index()
	for _, c := range []struct {
		app     string
		request apitypes.AppRequest
		want    string
	}{
		{"shop", at("conf"), "not the full path"},
		{"shop", at("/srv/"), "not the full path"},
		{"shop", at("/"), "not the full path"},
		{"shop", at("/etc"), "not the full path"},
		{"shop", at("/" + strings.Repeat("a", 200)), "longer than 200"},
		{"shop", at("/a\nb"), "control character"},
		{"shop", at("/a\xff"), "UTF-8"},
		{"shop", at("/proc/version"), "kernel"},
		{"shop", at("/etc/hosts"), "written by Palisade"},
		{"shop", at("/conf/more"), "both as a file and"},
		{"shop", at("/www"), "a folder in the image"},
		{"shop", at("/www/index.html/a/b"), `below "/www/index.html"`},
		{"shop", apitypes.AppRequest{SetFiles: many}, "at most 16"},
		{"shop", apitypes.AppRequest{SetFiles: files{"/more": make([]byte, state.MaxFileBytes)}}, "64 KiB"},
		{"shop", apitypes.AppRequest{UnsetFiles: []string{"/cnof"}}, `"/cnof", which is not one of the app's files. Its files: /conf`},
		{"shop", apitypes.AppRequest{UnsetFiles: []string{"/conf"}, SetFiles: files{"/conf": secret}}, `"/conf", which is also being set`},
		{"shop", apitypes.AppRequest{Volume: &state.VolumeSpec{Path: "/conf"}}, "--file"},
		{"shop", apitypes.AppRequest{Volume: &state.VolumeSpec{Path: "/www/index.html"}}, "--file"},
		{"db", apitypes.AppRequest{Volume: &state.VolumeSpec{Path: "/var/data"}, VolumeFolders: []string{"/www/index.html"}}, "--file"},
		{"db", at("/var/data"), "the app's volume"},
		{"db", at("/var"), "the app's volume"},
	} {
		answer := fmt.Sprint(call[map[string]any](b, "PUT", "/v1/apps/"+c.app, c.request, 422))
		if !strings.Contains(answer, c.want) || strings.Contains(answer, base64.RawStdEncoding.EncodeToString(secret)) {
			t.Errorf("the answer is %s, want %q", answer, c.want)
		}
	}
	if b.View().Index() != before {
		t.Error("a request that was refused has written something")
	}
	call[any](b, "PUT", "/v1/apps/db", at("/var/data/conf"), 200)
	call[any](b, "PUT", "/v1/apps/db", at("/www/index.html"), 200)
}
