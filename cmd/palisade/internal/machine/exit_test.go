package machine

import (
	"errors"
	"fmt"
	"testing"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
)

func TestTheErrorsOfJoiningHaveExitCodes(t *testing.T) {
	for err, want := range map[error]int{
		fmt.Errorf("join: %w", agent.ErrToken):                             cli.ExitUsage,
		fmt.Errorf("join: %w", &agent.RefusedError{Err: errors.New("no")}): cli.ExitRefused,
		errors.New("the disk is full"):                                     cli.ExitOther,
	} {
		got := WithExitCode(err)
		if cli.ExitCode(got) != want || got.Error() != err.Error() {
			t.Errorf("%v becomes %v with exit code %d, want %d", err, got, cli.ExitCode(got), want)
		}
	}
}
