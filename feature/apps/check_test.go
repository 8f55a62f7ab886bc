package apps

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestTheCheckRefusesWhatTheChangeWould(t *testing.T) {
	b := newBed(t)
	image := b.admit("ann", state.AppQuota{Apps: 1, CPU: 1, Memory: 1 << 30, Disk: 3 << 30})
	before := b.View().Index()
	for _, r := range []apitypes.AppRequest{
		{Memory: 1}, {CPU: 2}, {Health: "up"}, {Listen: 9000}, {Worker: true, Port: 80}, {Account: new("bob")},
		{Volume: &state.VolumeSpec{Path: "data"}}, {Link: []apitypes.LinkRequest{{VM: "db", Port: 3306}}},
	} {
		status, early := b.send("ann", "POST", "/v1/apps/shop/check", r)
		r.Image = image
		if _, late := b.send("ann", "PUT", "/v1/apps/shop", r); status < 400 || strings.ReplaceAll(early, "/check", "") != late {
			t.Errorf("the check answers %s, and the change %s", early, late)
		}
	}
	b.as("ann", "POST", "/v1/apps/shop/check", apitypes.AppRequest{}, 200)
	if b.View().Index() != before {
		t.Error("a check has changed the state")
	}
	b.Apply(state.Hosts.Put("h1", state.Host{Role: state.AppHost, State: state.Ready, Arch: "riscv64"}, nil))
	b.start(b.catalogs.Run)
	wait.Until(t, "the check names the hosts' processor", func() bool {
		return call[apitypes.ImageRequirements](b, "POST", "/v1/apps/shop/check", apitypes.AppRequest{}, 200).Arch == "riscv64"
	})
}

func TestTheSourceStaysWithItsImage(t *testing.T) {
	b := newBed(t)
	const path = "/v1/apps/shop"
	source := "registry.test/shop:1@sha256:" + strings.Repeat("a", 64)
	call[any](b, "PUT", path, apitypes.AppRequest{Image: b.runShop(), ImageSource: source}, 200)
	call[any](b, "PUT", path, apitypes.AppRequest{ImageSource: source}, 422)
	if got := call[apitypes.AppStatus](b, "PUT", path, apitypes.AppRequest{CPU: 1}, 200).ImageSource; got != source {
		t.Errorf("after a change of limits, the source is %q", got)
	}
	b.Apply(state.Releases.Put("shop", b.shop().Release(b.now()), nil))
	file := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "from a file"), 200).Digest
	if got := call[apitypes.AppStatus](b, "PUT", path, apitypes.AppRequest{Image: file}, 200).ImageSource; got != "" {
		t.Errorf("an image from a file has the source %q", got)
	}
	if got := call[apitypes.AppStatus](b, "POST", path+"/rollback", apitypes.AppRollback{}, 200).ImageSource; got != source {
		t.Errorf("after a rollback, the source is %q", got)
	}
}
