package cli

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/util/console"
)

// terminal answers each GET request with one status.
type terminal struct {
	console.Terminal

	status apitypes.AppStatus
}

func (t *terminal) Get(_ context.Context, _ string, _ url.Values, out any) error {
	status, ok := out.(*apitypes.AppStatus)
	if !ok {
		return errors.New("there are no lines")
	}
	*status = t.status
	return nil
}

func (*terminal) JSON() bool          { return false }
func (*terminal) Note(string, ...any) {}

func (*terminal) PrintText(_ string) error { return nil }

// TestOnlyTheFailureOfThisChangeIsAnError: an app that has returned to an older version can be scaled without an error.
func TestOnlyTheFailureOfThisChangeIsAnError(t *testing.T) {
	failed := &state.FailedVersion{Version: 2, Reason: "no database"}
	now := apitypes.AppStatus{Name: "shop", Version: 1, State: "running", Serving: []int{1}, Failed: failed}
	if err := await(t.Context(), &terminal{status: now}, &now, time.Minute); err != nil {
		t.Error("the failure of an earlier version is reported:", err)
	}
	asked := apitypes.AppStatus{Name: "shop", Version: 2, State: "running"}
	if err := await(t.Context(), &terminal{status: now}, &asked, time.Minute); err == nil || !strings.Contains(err.Error(), "no database") {
		t.Error("a new version that does not start:", err)
	}
}
