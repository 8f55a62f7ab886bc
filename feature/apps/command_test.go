package apps

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestArgsFollowTheEntrypointOfEachImage(t *testing.T) {
	b, m, _ := annsVolume(t)
	image := func(entrypoint ...string) string {
		return call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "db", entrypoint...), 200).Digest
	}
	for _, step := range []struct {
		request       apitypes.AppRequest
		runs, skipped string
	}{
		{apitypes.AppRequest{Image: image("/init"), Args: []string{"db", "-c"}}, "/init db -c", ""},
		{apitypes.AppRequest{Image: image()}, "db -c", ""},
		{apitypes.AppRequest{Image: image("/tini", "--")}, "/tini -- db -c", ""},
		{apitypes.AppRequest{Command: &[]string{"db"}}, "db", "/tini --"},
		{apitypes.AppRequest{Image: image("/init")}, "db", "/init"},
		{apitypes.AppRequest{Command: &[]string{"/init", "db"}}, "/init db", ""},
		{apitypes.AppRequest{Command: &[]string{}}, "", ""},
	} {
		skipped := call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", step.request, 200).SkippedEntrypoint
		b.plan1()
		runs := assign.ForHost(state.ReadAll(b.View()), m.id).Backs[0].Command
		if strings.Join(runs, " ") != step.runs || strings.Join(skipped, " ") != step.skipped {
			t.Errorf("the host runs %q and skips %q, want %q and %q", runs, skipped, step.runs, step.skipped)
		}
	}
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Command: &[]string{"a"}, Args: []string{"b"}}, 422)
}
