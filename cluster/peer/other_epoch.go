package peer

import (
	"fmt"
	"net/http"
)

// otherEpochError is the error of a call between nodes in different epochs. It lasts only if the node that is behind can't verify the proof
// of the later epoch.
type otherEpochError struct {
	error
	behind string // id of the node in the earlier epoch
}

func (e otherEpochError) Unwrap() error { return e.error }

// Diagnosis is the text for the fleet's status.
func (e otherEpochError) Diagnosis() string {
	return fmt.Sprintf(`it answers, but %[1]s has not followed the recovery of the fleet, and gets no new blocks. If this lasts, `+
		`stop the agent of %[1]s and run "palisade join --again TOKEN" there, `+
		`with a token from "palisade join-token create --node %[1]s --again" on a recovered node.`, e.behind)
}

// diagnoseRefusal adds the reason to the error of a call, if the headers of the answer show that the node is in another epoch.
func (c *Contacts) diagnoseRefusal(id string, h http.Header, err error) error {
	if h.Get(refusalHeader) != refusedEpoch {
		return err
	}
	if theirs, malformed := parseGreeting(h.Get(selfHeader)); malformed == nil && theirs.Epoch > c.Self().Epoch {
		id = c.opts.Members.Self
	}
	return otherEpochError{err, id}
}
