package notify

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"golang.org/x/net/idna"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/internal/customermail"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	topicCustomer = "customer"
	// customerQueueLimit is the number of stored messages at which mails to customers wait to be queued. The rest of the kind's limit is for
	// the staff's alerts.
	customerQueueLimit = 3000
	// customerLanes is the largest number of accounts for which the sender works at once.
	customerLanes = 50
	planPause     = 3 * time.Second
)

// customerMessage is a message with the topic customer.
type customerMessage struct {
	Message
	Mail *customermail.Mail `json:"mail,omitempty"`
}

func isCustomer(recipient string) bool { return strings.HasPrefix(recipient, shared.AccountRecipient) }

// customerWindow is the number of accounts for which the sender works at once. It shrinks while their channel holds mails back, so that
// the leader does not compose many mails in each round only to learn that. The zero value is the full window.
type customerWindow struct {
	shrunk int
	held   *heldError // why it has shrunk
}

func (w *customerWindow) size() int { return customerLanes - w.shrunk }

// record notes how the round of a customer's lane has ended. Without held mails, the window doubles in each round.
func (w *customerWindow) record(err error) {
	if held, ok := errors.AsType[*heldError](err); ok {
		w.shrunk, w.held = min(customerLanes-1, w.shrunk+1), held
		return
	}
	w.shrunk = max(0, w.shrunk-1)
	if w.shrunk == 0 {
		w.held = nil
	}
}

func mailChannels(view *fsm.View) (names []string) {
	for o, g := range kindChannel.All(view) {
		if g.medium() == channel.Email {
			names = append(names, o.ID)
		}
	}
	return names
}

// customerQueue puts the mails to customers into the queue. It runs on the leader.
type customerQueue struct {
	node    feature.Node
	wake    chan<- struct{} // wakes the sender
	planner customermail.Planner
}

func (q *customerQueue) run(ctx context.Context) error {
	defer func() { q.planner = customermail.Planner{} }()
	// Bans are frequent, and hardly ever about customers. The periodic round finds those that are.
	relevant := func(e *fsm.Event) bool {
		return (e.Block != nil && !e.Block.IsBan() || shared.Incidents.ChangedBy(e)) && customermail.InUse(q.node.View())
	}
	return reconcile.Loop{
		Node: &q.node, Kinds: []string{shared.CustomerMails.Name()}, Events: relevant,
		Every: time.Minute, While: customermail.InUse, Pause: planPause,
		Reconcile: func(ctx context.Context) (time.Duration, error) { return q.round(ctx, q.node.Now()) },
	}.Run(ctx)
}

func (q *customerQueue) round(ctx context.Context, now time.Time) (next time.Duration, err error) {
	view := q.node.View()
	if kindMessage.Count(view) >= customerQueueLimit {
		return planPause, nil
	}
	plan := q.planner.Plan(view, now)
	for i, mail := range plan.Mails {
		m := Message{Recipient: shared.AccountRecipient + mail.Account, State: waiting, Topic: topicCustomer, Created: now.UTC(), Count: 1}
		m.Subject = line(customermail.Compose(view, mail, "").Subject, maxText)
		id := messageID(&Occurrence{At: now, key: fmt.Sprint(view.Index(), i)}, m.Recipient)
		plan.Ops = append(plan.Ops, kindCustomerMessage.Put(id, customerMessage{Message: m, Mail: mail}, nil))
	}
	if len(plan.Ops) > 0 {
		_, err = q.node.Commit(ctx, "node:"+q.node.ID, plan.Ops...)
		loop.Wake(q.wake)
	}
	if plan.More {
		return planPause, err
	}
	return reconcile.Idle, err
}

// deliverToCustomer hands a mail to a customer over once.
func (s *sender) deliverToCustomer(ctx context.Context, id string, first bool) (delivery, error) {
	view := s.node.View()
	m, _ := kindCustomerMessage.Get(view, id)
	settings, _ := customermail.Settings(view)
	if why := customermail.Withheld(view, m.Mail, m.Created, s.node.Now()); why != "" {
		return delivery{}, &channel.RefusedError{Answer: "withheld: " + why}
	}
	if retried := !m.After.IsZero(); retried && hasNewerMail(view, &m.Message) {
		return delivery{}, &channel.RefusedError{Answer: "withheld: the customer has received a newer mail"}
	}
	address := shared.ProfileOf(view, m.Mail.Account).Email
	if address == "" {
		return delivery{}, &channel.RefusedError{Answer: "the account has no e-mail address"}
	}
	link, err := customers.NewLink(view, s.node.Secrets, m.Mail.Account, s.node.Now())
	if err != nil && !errors.Is(err, customers.ErrNoSite) {
		s.node.Log.Warn("a mail to a customer has no signed URL of their page", "err", err)
	}
	mail := customermail.Compose(view, m.Mail, link.URL)
	letter := channel.Message{
		ID: id, At: m.Created, To: address, Subject: mail.Subject, Text: mail.Text,
		From: mail.From, FromName: mail.FromName, ReplyTo: mail.ReplyTo, Bulk: true,
	}
	result, err := s.sendThroughChannels(ctx, letter, channelChoice{medium: channel.Email, only: settings.Channel, first: first})
	result.answer = withoutAddress(result.answer, address)
	if refusal, ok := errors.AsType[*channel.RefusedError](err); ok {
		refusal.Answer = withoutAddress(refusal.Answer, address)
	} else if later, ok := errors.AsType[*channel.LaterError](err); ok {
		later.Answer = withoutAddress(later.Answer, address)
	} else if held, ok := errors.AsType[*heldError](err); ok && held.attempted {
		held.reason = withoutAddress(held.reason, address)
	}
	return result, err
}

func hasNewerMail(view *fsm.View, m *Message) bool {
	for _, other := range kindMessage.All(view) {
		if other.Recipient == m.Recipient && other.State == sent && other.Created.After(m.Created) {
			return true
		}
	}
	return false
}

// withoutAddress removes a customer's address, and its parts, from a server's answer, which goes into the log and the audit.
func withoutAddress(answer, address string) string {
	if answer == "" {
		return ""
	}
	local, domain, _ := strings.Cut(address, "@")
	ascii, _ := idna.Lookup.ToASCII(domain)
	patterns := []string{`[^\s<]*@[^\s>]*`, `[^\s<]+…`} // a shortened answer can end within the address
	for _, part := range []string{domain, ascii, local} {
		if part != "" {
			patterns = append(patterns, `\b`+regexp.QuoteMeta(part)+`\b`)
		}
	}
	parts, err := regexp.Compile("(?i)" + strings.Join(patterns, "|"))
	if err != nil {
		return feature.Hidden
	}
	return parts.ReplaceAllString(answer, feature.Hidden)
}
