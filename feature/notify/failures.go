package notify

import (
	"errors"

	"github.com/palisade/palisade/feature/notify/channel"
)

// asHeld returns an error as a *heldError if it is the channel's failure, and otherwise nil.
func asHeld(err error) *heldError {
	if held, ok := errors.AsType[*heldError](err); ok {
		return held
	}
	if cause := causeOf(err); isChannels(cause) {
		return &heldError{reason: err.Error(), limited: isLimit(cause), attempted: true}
	}
	return nil
}

// combine turns the failures of all channels into the message's error, whose type says when to try again.
func combine(failures []error) error {
	answer := errors.Join(failures...).Error()
	held := &heldError{reason: answer}
	later := &channel.LaterError{Answer: answer, After: giveUp, Cause: channel.BadRecipient}
	refused := &channel.RefusedError{Answer: answer}
	holds, refusals := 0, 0
	for _, err := range failures {
		if h := asHeld(err); h != nil {
			if holds == 0 || h.until.Before(held.until) {
				held.until = h.until
			}
			held.attempted = held.attempted || h.attempted
			holds++
		} else if causeOf(err) != channel.BadRecipient {
			later.Cause = channel.Unclear
		}
		if refusal, ok := errors.AsType[*channel.RefusedError](err); ok && refusal.Reaction != channel.Pause { // only webhooks can be paused
			refusals++
			if refusal.Reaction == channel.GoOn {
				refused.Reaction = channel.GoOn
			}
		}
		wait := &channel.LaterError{}
		_ = errors.As(err, &wait)
		later.After = min(later.After, wait.After)
	}
	switch len(failures) {
	case holds:
		return held
	case refusals:
		return refused
	}
	return later // a channel that has not refused the message may take it later
}

// lastAnswer returns the text that is stored with a message that is given up.
func lastAnswer(err error) string {
	switch {
	case asHeld(err) != nil:
		return answerHeld + err.Error()
	case causeOf(err) == channel.BadRecipient:
		return answerBadRecipient + err.Error()
	}
	return err.Error()
}
