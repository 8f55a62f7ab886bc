package apps

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestANewVersionThatFailsGoesBack: the old copies go on, people can read the output of the new one, and the next version gets another
// number.
func TestANewVersionThatFailsGoesBack(t *testing.T) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	b.start(b.scheduler.Run)
	hosts := []*machine{b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")}),
		b.join(apitypes.Invitation{Role: "back"}), b.join(apitypes.Invitation{Role: "back"})}
	good := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200)
	bad := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "broken"), 200)
	for _, m := range hosts {
		m.says = func(b hostapi.Back, p *hostapi.Place) { // containers of the bad image end at once
			if b.Image.Digest == bad.Digest {
				p.State, p.Reason = hostapi.Failed, "the app ended (exit code 1)"
				p.Log = []hostapi.Line{{Number: 1, Time: time.Now(), Text: "no such database"}}
			}
		}
	}
	var status apitypes.AppStatus
	work := func() apitypes.AppStatus {
		t.Helper()
		for _, m := range hosts {
			if _, revision := splitRevision(m.want.Revision); assign.ForHost(b.catalogs.Now(), m.id).Revision != revision {
				m.follow()
			}
			m.tell()
		}
		status = call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200)
		return status
	}
	put := func(image string, version int) {
		t.Helper()
		if got := call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: image}, 200); got.Version != version {
			t.Errorf("the version is %d, want %d", got.Version, version)
		}
	}
	put(good.Digest, 1)
	wait.Until(t, "it runs", func() bool { return work().State == "running" })
	place := status.Places[1].ID
	wait.Until(t, "it is known to work", func() bool { _, known := state.Releases.Object(b.View(), "shop"); return known })

	put(bad.Digest, 2)
	wait.Until(t, "it has gone back", func() bool { b.later(time.Second); return work().Failed != nil && len(status.Places) == 2 })
	if status.Version != 1 || status.Image != good.Digest || status.State != "running" || status.Places[1].ID != place ||
		status.Reason != "version 2 does not start, so version 1 keeps running: the app ended (exit code 1)" {
		t.Errorf("the app is %+v", status)
	}
	lines := call[apitypes.AppLines](b, "GET", "/v1/apps/shop/logs?place="+status.Failed.Place, nil, 200)
	if len(lines.Items) != 1 || !strings.Contains(lines.Items[0].Text, "no such database") || lines.Items[0].Host == "" {
		t.Errorf("the failed copy has written %+v", lines)
	}
	put(bad.Digest, 3) // once more, on purpose
	put(good.Digest, 4)
	wait.Until(t, "it runs again", func() bool { return work().State == "running" && status.Failed == nil && status.Reason == "" })
}
