package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

func TestWhatMayBeAFileIsNeverPulled(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Mkdir("images", 0o700), os.WriteFile("redis:7", nil, 0o600), os.WriteFile("shop:2.tar", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for want, arguments := range map[string][]string{
		"file": {"redis:7", "shop:2.tar"},
		"pull shop": {
			"shop:6", "team/shop:6.1-apache", "registry.test:5000/images/shop:2", "eu.oci.test/shop:1", "shop@sha256:" + strings.Repeat("a", 64),
		},
		"error": {
			"shpo.tar", "shop.tra", "shop", "shop:", "shop:2", "shop:3.tar", "shop:3.tar.gz", "shop.tar:1", "./shop:6", "/tmp/shop:6",
			"images", "images/shop:6", "imagse/shop", "out.d/shop", "registry.test:5000/shop",
		},
	} {
		for _, typed := range arguments {
			got := "file"
			if source, err := findImage(typed); err != nil {
				got = "error"
			} else if source.file == "" {
				got = "pull " + source.appName()
			}
			if got != want {
				t.Errorf("%s: %s, want %s", typed, got, want)
			}
		}
	}
}

// slowLine imitates an API that waits before it reads an upload. Its check of an app's options fails if refusal is set.
type slowLine struct {
	console.Terminal

	refusal         wire.Code
	uploaded, notes bytes.Buffer
}

func (l *slowLine) Send(_ context.Context, _, _ string, _, out any) error {
	if l.refusal != "" {
		return &wire.Problem{Code: l.refusal}
	}
	if needs, ok := out.(*apitypes.ImageRequirements); ok {
		needs.MaxImageBytes = 1 << 30
	}
	return nil
}

func (l *slowLine) Note(format string, args ...any) { fmt.Fprintf(&l.notes, format, args...) }

func (l *slowLine) Upload(_ context.Context, _ string, body io.Reader, _ any) error {
	time.Sleep(2 * progressEvery)
	_, err := io.Copy(&l.uploaded, body)
	return err
}

func TestAnArchiveIsCompressedOnceAndOnlyAfterTheCheck(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		upload := func(content []byte, refusal wire.Code) (*slowLine, error) {
			if err := os.WriteFile("shop.tar", content, 0o600); err != nil {
				t.Fatal(err)
			}
			line := &slowLine{refusal: refusal}
			err := new(runCmd).upload(t.Context(), line, runTarget{"shop", &imageSource{file: "shop.tar"}}, &apitypes.AppRequest{})
			return line, err
		}
		plain := imagetest.Archive(t, strings.Repeat("hello", 1<<20)).Bytes()
		if line, err := upload(plain, wire.CodeInvalid); err == nil || line.uploaded.Len() > 0 {
			t.Errorf("with a bad option, %d bytes were uploaded: %v", line.uploaded.Len(), err)
		}
		line, err := upload(plain, "")
		sent := line.uploaded.Bytes()
		if err != nil || len(sent) > len(plain)/10 || !strings.Contains(line.notes.String(), " of 5") {
			t.Fatalf("%d of %d bytes were uploaded, with the notes %q: %v", len(sent), len(plain), &line.notes, err)
		}
		z, _ := zstd.NewReader(nil)
		defer z.Close()
		if got, err := z.DecodeAll(sent, nil); !bytes.Equal(got, plain) {
			t.Error("the archive has changed:", err)
		}
		if line, err := upload(sent, ""); !bytes.Equal(line.uploaded.Bytes(), sent) {
			t.Error("a compressed archive has changed:", err)
		}
	})
}
