package apps

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestArgsFollowTheEntrypointOfEachImage(t *testing.T) {
	b, m, _ := annsVolume(t)
	image := func(entrypoint ...string) string {
		return call[StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "db", entrypoint...), 200).Digest
	}
	for _, step := range []struct {
		request       AppRequest
		runs, skipped string
	}{
		{AppRequest{Image: image("/init"), Args: []string{"db", "-c"}}, "/init db -c", ""},
		{AppRequest{Image: image()}, "db -c", ""},
		{AppRequest{Image: image("/tini", "--")}, "/tini -- db -c", ""},
		{AppRequest{Command: &[]string{"db"}}, "db", "/tini --"},
		{AppRequest{Image: image("/init")}, "db", "/init"},
		{AppRequest{Command: &[]string{"/init", "db"}}, "/init db", ""},
		{AppRequest{Command: &[]string{}}, "", ""},
	} {
		skipped := call[AppStatus](b, "PUT", "/v1/apps/shop", step.request, 200).SkippedEntrypoint
		b.plan1()
		runs := assign.ForHost(state.ReadAll(b.View()), m.id).Backs[0].Command
		if strings.Join(runs, " ") != step.runs || strings.Join(skipped, " ") != step.skipped {
			t.Errorf("the host runs %q and skips %q, want %q and %q", runs, skipped, step.runs, step.skipped)
		}
	}
	call[any](b, "PUT", "/v1/apps/shop", AppRequest{Command: &[]string{"a"}, Args: []string{"b"}}, 422)
}
