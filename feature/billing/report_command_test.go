package billing

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
)

func TestATableHasTheTimeOfItsFile(t *testing.T) {
	name, saved := filepath.Join(t.TempDir(), "services.csv"), time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	if err := errors.Join(os.WriteFile(name, []byte(lastOwes), 0o600), os.Chtimes(name, saved, saved)); err != nil {
		t.Fatal(err)
	}
	if body, modified, err := readTable(name); string(body) != lastOwes || !modified.Equal(saved) {
		t.Errorf("%q from %s, %v", body, modified, err)
	}
	if err := os.Truncate(name, maxTableBytes+1); err != nil {
		t.Fatal(err)
	}
	if _, _, err := readTable(name); err == nil || !strings.Contains(err.Error(), "more than 16 MiB") {
		t.Errorf("a large file: %v", err)
	}
}

func TestALiftedBlockOnAnAccountNamesIt(t *testing.T) {
	if line := blockLine(&wire.Block{ID: "b1", Target: wire.Target{Account: "42"}, State: "lifted"}); line != "b1  account 42 is lifted" {
		t.Errorf("the line is %q", line)
	}
}

func TestTheExitCodeOfAReport(t *testing.T) {
	for name, c := range map[string]struct {
		result wire.SyncResult
		want   int
	}{
		"done":            {wire.SyncResult{Blocked: 1}, 0},
		"other blocks":    {wire.SyncResult{StillBlocked: []wire.StillBlocked{{OtherReasons: true}}}, 0},
		"a silent node":   {wire.SyncResult{Unconfirmed: []string{"n2"}}, exitUnconfirmed},
		"not cut off":     {wire.SyncResult{Unconfirmed: []string{"n2"}, NotCutOff: []wire.NotCutOff{{VM: "a"}}}, exitNotEnforced},
		"not unblocked":   {wire.SyncResult{StillBlocked: []wire.StillBlocked{{Why: "no answer"}}}, exitNotEnforced},
		"a refusal leads": {wire.SyncResult{Refused: 1, NotCutOff: []wire.NotCutOff{{VM: "a"}}}, exitRefused},
	} {
		err := (&reportResult{SyncResult: c.result}).failure()
		if exit, _ := errors.AsType[exitError](err); exit.code != c.want {
			t.Errorf("%s: exit code %d (%v), want %d", name, exit.code, err, c.want)
		}
	}
}
