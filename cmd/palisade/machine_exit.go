package main

import (
	"errors"

	"github.com/palisade/palisade/agent"
)

// withExitCode gives the errors of joining a fleet their exit codes. It returns other errors as they are.
func withExitCode(err error) error {
	switch {
	case hasType[usageError](err):
		return err
	case errors.Is(err, agent.ErrToken):
		return usageError{Err: err}
	case hasType[*agent.RefusedError](err):
		return refusedJoinError{err}
	}
	return err
}

// refusedJoinError is the error of a node that the fleet does not admit.
type refusedJoinError struct{ error }

func (e refusedJoinError) Unwrap() error { return e.error }

func (refusedJoinError) CommandExitCode() int { return exitRefused }
