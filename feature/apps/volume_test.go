package apps

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestWhatWouldLoseTheDataOfAVolumeIsRefused(t *testing.T) {
	b := newBed(t)
	b.runShop()
	call[any](b, "PUT", "/v1/apps/shop", AppRequest{Volume: &state.VolumeSpec{Path: "/proc/x"}}, 422)
	call[any](b, "PUT", "/v1/apps/shop", AppRequest{Volume: &state.VolumeSpec{Path: "/data"}}, 200)
	for _, r := range []AppRequest{{Backs: 2}, {Volume: &state.VolumeSpec{Path: "/other"}}, {Before: []string{"migrate"}}} {
		call[any](b, "PUT", "/v1/apps/shop", r, 422)
	}
	call[any](b, "POST", "/v1/apps/shop/transfer", apitypes.AppTransfer{Account: "bob"}, 409)
	call[any](b, "POST", "/v1/apps/shop/tasks", apitypes.TaskRequest{Command: []string{"migrate"}}, 409)
}

// annsVolume returns a fleet in which the customer ann runs shop with a volume, the host of that volume, and her request.
func annsVolume(t *testing.T) (*bed, *machine, AppRequest) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	m := b.join(Invitation{Role: state.Back})
	m.tell()
	image := b.admit("ann", state.AppQuota{Apps: 2, CPU: 2, Memory: 1 << 30, Disk: 2 << 30})
	request := AppRequest{Image: image, Disk: 1 << 20, Volume: &state.VolumeSpec{Path: "/data"}}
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
