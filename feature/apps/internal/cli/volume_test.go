package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/util/console"
)

func TestSavingAVolumeReplacesNoFileUnasked(t *testing.T) {
	save := volumeSaveCmd{Name: "shop", File: filepath.Join(t.TempDir(), "shop.tar")}
	if err := os.WriteFile(save.File, []byte("an image"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := save.Run(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "--replace") {
		t.Errorf("the error is %v", err)
	}
}

// notes is a terminal that collects notes.
type notes struct {
	console.Terminal
	strings.Builder
}

func (n *notes) Note(format string, args ...any) { fmt.Fprintf(n, format, args...) }

// canceller records a request, and answers it with its error.
type canceller struct {
	notes
	request string
	err     error
}

func (c *canceller) Send(ctx context.Context, method, path string, _, _ any) error {
	c.request = method + " " + path
	return cmp.Or(ctx.Err(), c.err)
}

func TestAnInterruptedRestoreIsCancelledOrSaysHow(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	for _, c := range []*canceller{{}, {err: io.ErrUnexpectedEOF}} {
		err := awaitRestore(ctx, c, "db", "j1")
		saysHow := strings.Contains(c.String(), "app volume cancel db")
		if err == nil || c.request != "DELETE /v1/apps/db/volume/jobs/j1" || saysHow != (c.err != nil) {
			t.Errorf("the command sends %q, notes %q, and ends with %v", c.request, c.String(), err)
		}
	}
}
