package peer

import (
	"errors"
	"syscall"
)

// setBackError is the error of a call to a node that does not listen because the fleet has refused its count of starts.
type setBackError struct {
	error
	node string
}

func (e setBackError) Unwrap() error { return e.error }

// Diagnosis is the text for the fleet's status.
func (e setBackError) Diagnosis() string {
	return "it is refused, because its disk was set back or is a copy. Its kernel keeps enforcing what it has. " +
		setBackAdvice(e.node) + "."
}

func setBackAdvice(id string) string {
	return `If the node runs nowhere else, "palisade join --again TOKEN" on it brings it back, ` +
		`with a token from "palisade join-token create --node ` + id + ` --again"`
}

// diagnose adds the reason to the error of a call, if this node has refused the called node's count of starts.
func (c *Contacts) diagnose(id string, err error) error {
	last, _ := c.setBack.Load(id)
	if refused, _ := last.(bool); refused && errors.Is(err, syscall.ECONNREFUSED) {
		return setBackError{err, id}
	}
	return err
}
