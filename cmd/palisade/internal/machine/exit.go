package machine

import (
	"errors"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
)

// WithExitCode gives the errors of joining a fleet their exit codes. It returns other errors as they are.
func WithExitCode(err error) error {
	switch {
	case cli.HasType[cli.UsageError](err):
		return err
	case errors.Is(err, agent.ErrToken):
		return cli.UsageError{Err: err}
	case cli.HasType[*agent.RefusedError](err):
		return refusedJoinError{err}
	}
	return err
}

// refusedJoinError is the error of a node that the fleet does not admit.
type refusedJoinError struct{ error }

func (e refusedJoinError) Unwrap() error { return e.error }

func (refusedJoinError) CommandExitCode() int { return cli.ExitRefused }
