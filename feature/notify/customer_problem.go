package notify

import (
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/notify/internal/customermail"
	"github.com/palisade/palisade/fsm"
)

// backlogAfter is the age at which a queued mail counts as late.
const backlogAfter = 30 * time.Minute

// The stored answer of a message that was given up after a day begins with one of these, if the cause is known.
const (
	answerBadRecipient = "undeliverable: "
	answerHeld         = "not sent within a day: "
)

// backlog counts the mails to customers that are in trouble.
type backlog struct {
	all    int // they wait, for whatever reason
	queued int // they have waited for their turn, or for their channel, for alarmAfter
	late   int // the same for backlogAfter
	stuck  int // they fail for unclear reasons, and no mail was sent since
	bad    int // their addresses don't work, and no mail was sent since
	lost   int // given up in the last day
}

func (b *backlog) addWaiting(m *Message, l *lane, lastSent, now time.Time) {
	var since time.Time
	if l != nil {
		since = l.failingSince()
	}
	b.all++
	switch age := now.Sub(m.dueSince()); {
	case since.IsZero() && age >= backlogAfter:
		b.queued++
		b.late++
	case since.IsZero() && age >= alarmAfter:
		b.queued++
	case !since.After(lastSent), now.Sub(since) < alarmAfter:
	case l.badRecipient:
		b.bad++
	default:
		b.stuck++
	}
}

func (b *backlog) addFailed(m *Message, lastSent, now time.Time) {
	switch {
	case now.Sub(m.Done) >= giveUp:
	case strings.HasPrefix(m.Answer, answerHeld):
		b.lost++
	case !m.Created.After(lastSent), m.Done.Sub(m.dueSince()) <= refusedTime:
	case strings.HasPrefix(m.Answer, answerBadRecipient):
		b.bad++
	default:
		b.lost++
	}
}

// customerProblem returns the text for status if mails to customers are stuck, late or lost, and "" otherwise. It ignores bad addresses,
// unless they are so many that the server's DNS is the more likely cause. The caller holds s.mu.
func (s *sender) customerProblem(view *fsm.View, now time.Time) string {
	var lastSent time.Time
	for _, m := range s.messages(view) {
		if m.Topic == topicCustomer && m.State == sent && m.Done.After(lastSent) {
			lastSent = m.Done
		}
	}
	var b backlog
	for _, m := range s.messages(view) {
		switch {
		case m.Topic != topicCustomer:
		case m.State == waiting:
			b.addWaiting(&m.Message, s.lanes[m.Recipient], lastSent, now)
		case m.State == failed:
			b.addFailed(&m.Message, lastSent, now)
		}
	}
	channel, stopped := s.describeCustomerChannel(view, now)
	if stopped && b.queued > 0 {
		b.stuck = b.all
	}
	switch {
	case b.stuck+b.lost > 0:
		return fmt.Sprintf("mails to customers fail: %d wait, and %d were given up in the last day%s", b.stuck, b.lost, channel)
	case b.bad > customerLanes:
		return fmt.Sprintf("mails to customers fail: the mail server has refused the last %d addresses", b.bad)
	case b.late > customerLanes: // after an election, mails to bad addresses look late until they are retried
		return fmt.Sprintf("the mail server is too slow: %d mails to customers have waited for over %.0f minutes%s",
			b.late, backlogAfter.Minutes(), channel)
	}
	return ""
}

// describeCustomerChannel returns a remark in parentheses about the first of the customers' channels that is paused or slowed, or "".
func (s *sender) describeCustomerChannel(view *fsm.View, now time.Time) (remark string, stopped bool) {
	settings, _ := customermail.Settings(view)
	for o := range kindChannel.Objects(view) {
		if settings.Channel != "" && o.ID != settings.Channel {
			continue
		}
		if text, stopped := s.channels.get(view, o).throttle.describe(now); text != "" {
			return fmt.Sprintf(" (the channel %s %s)", o.ID, text), stopped
		}
	}
	return "", false
}
