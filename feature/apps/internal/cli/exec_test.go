package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestAFileOnStandardInputIsNeverDroppedSilently(t *testing.T) {
	dump, err := os.Create(t.TempDir() + "/dump.sql")
	if err := errors.Join(err, dump.Truncate(state.MaxExecInput+1)); err != nil {
		t.Fatal(err)
	}
	defer dump.Close()
	for passed, want := range map[bool]string{false: "add -i", true: "exceeds 4 GiB"} {
		line := &slowLine{}
		_, err := (&execCmd{Name: "db", Stdin: passed}).start(t.Context(), line, []string{"psql"}, dump)
		if got := fmt.Sprint(&line.notes, err); !strings.Contains(got, want) {
			t.Errorf("the command says %q, want %q", got, want)
		}
	}
}
