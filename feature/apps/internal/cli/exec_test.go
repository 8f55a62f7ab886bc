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

func TestAPipeGetsTheWarningOnlyIfItHasData(t *testing.T) {
	for _, data := range []string{"", "CREATE TABLE"} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		_, _ = w.WriteString(data)
		line := &slowLine{}
		_, _ = (&execCmd{Name: "db"}).start(t.Context(), line, []string{"psql"}, r)
		if warned := strings.Contains(line.notes.String(), "add -i"); warned != (data != "") {
			t.Errorf("with %q in the pipe, the command says %q", data, &line.notes)
		}
		_, _ = r.Close(), w.Close()
	}
}
