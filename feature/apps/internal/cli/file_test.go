package cli

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestTheFlagFile(t *testing.T) {
	t.Chdir(t.TempDir())
	const content = "\xff\r\n\x00"
	if err := errors.Join(os.WriteFile("a=b", []byte(content), 0o600), os.WriteFile("full", make([]byte, state.MaxFileBytes), 0o600),
		os.WriteFile("large", make([]byte, state.MaxFileBytes+1), 0o600)); err != nil {
		t.Fatal(err)
	}
	var body apitypes.AppRequest
	if err := (&runCmd{File: []string{"/conf=a=b"}}).setFiles(&body); err != nil || string(body.SetFiles["/conf"]) != content {
		t.Errorf("the request has %q (%v)", body.SetFiles, err)
	}
	for flags, want := range map[string]string{
		"/conf": "as in: --file", "full=/conf": "as in: --file", "/conf=missing": "no such file", "/conf=.": "is a directory",
		"/conf=large": "larger than 64 KiB", "/a=full /b=a=b": "together", "/a=a=b /a=a=b": "twice",
	} {
		if err := (&runCmd{File: strings.Fields(flags)}).setFiles(&body); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", flags, err, want)
		}
	}
}
