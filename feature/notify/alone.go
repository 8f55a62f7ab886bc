package notify

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/util/manual"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	// aloneEvery is the time between two looks whether the fleet still has no leader.
	aloneEvery = 20 * time.Second
	// aloneAfter is how long the fleet must have had no leader until people are told. When all nodes start, it takes less to elect one.
	aloneAfter = 2 * time.Minute
)

// alone tells people that the fleet has no leader. The replicated state can't be changed then, so the sender gets no new messages.
// Therefore one of the nodes without a leader sends a message of its own, and keeps in memory whom it has told. It runs on every node.
type alone struct {
	*sender

	messages map[string]*ownMessage // by recipient
}

// ownMessage is a message that is not in the replicated state.
type ownMessage struct {
	Message
	delay

	id   string
	done bool // it was sent, or refused for good
}

// askCanSend asks a node whether it can tell people: it needs the seal key for the passwords of channels, and drained nodes are not used
// for this.
const askCanSend fsm.Question[struct{}, bool] = "notify_can_send"

// CanSend answers askCanSend.
func (a *alone) CanSend(context.Context, struct{}) *bool {
	n, known := a.node.View().Node(a.node.ID)
	_, err := a.node.Secrets.Seal(sealChannel, a.node.ID, nil)
	return new(known && n.State != fsm.NodeDrained && err == nil)
}

func (a *alone) run(ctx context.Context) error {
	round := func(ctx context.Context) (time.Duration, error) {
		a.look(ctx, a.node.Now())
		return reconcile.Idle, nil
	}
	return reconcile.Loop{Node: &a.node, Every: aloneEvery, While: reconcile.HasObjects(kindRule.Name()), Reconcile: round}.Run(ctx)
}

// look sends messages if the fleet has had no leader for aloneAfter, and this node is the one that has to tell people.
func (a *alone) look(ctx context.Context, now time.Time) {
	if a.node.Doubt() == "" {
		a.messages = nil
		return
	}
	view := a.node.View()
	if !needed(view) || !*a.CanSend(ctx, struct{}{}) { // otherwise every node would ask every other
		return
	}
	since := a.leaderlessSince(ctx)
	if since.IsZero() || now.Sub(since) < aloneAfter {
		return
	}
	a.write(view, since, now)
	var work sync.WaitGroup
	for _, m := range a.messages {
		if !m.done && !m.next.After(now) {
			work.Go(func() {
				defer supervise.Recover(ctx)
				a.try(ctx, m, now)
			})
		}
	}
	work.Wait()
}

// leaderlessSince returns since when the fleet has had no leader. It returns the zero time if this node must not tell people: either
// another node hears a leader, which sends messages, or another node comes first by its id and tells them.
func (a *alone) leaderlessSince(ctx context.Context) (since time.Time) {
	// Silent nodes are ignored. Each side of a partition may then send the message, which is better than none.
	reports, _ := fanout.Members(a.node.View(), a.node.Ask, a.node.Distance.Call(askTimeout)).Reports(ctx, askCanSend.Ask(struct{}{}), 0)
	first := ""
	for id, report := range reports {
		i := slices.IndexFunc(report.Problems, func(p fsm.Problem) bool { return p.Code == codeNoQuorum })
		if i < 0 {
			return time.Time{}
		}
		if can := askCanSend.Answer(report); can != nil && *can && (first == "" || id < first) {
			first, since = id, report.Problems[i].Since
		}
	}
	if first != a.node.ID {
		return time.Time{}
	}
	return since
}

// write makes a message for each recipient whose rules select it now and who has none yet.
func (a *alone) write(view *fsm.View, since, now time.Time) {
	var rules []Rule
	for _, r := range kindRule.All(view) {
		rules = append(rules, r)
	}
	e := &Occurrence{
		Type: problem, Kind: codeNoQuorum, Node: a.node.ID, At: since.UTC(),
		Text: "the fleet has no leader. Until it has one, blocks stay as they are, and no other notifications are sent",
		key:  "alone " + a.node.ID + " " + since.UTC().Format(time.RFC3339Nano),
	}
	if voters := a.node.Voters(); len(voters) == 1 && voters[0] != a.node.ID {
		e.Text += ". " + manual.LostVoter(voters[0], a.node.ID)
	}
	notices, _ := new(finder).address(view, rules, []*Occurrence{e}, now)
	if a.messages == nil {
		a.messages = map[string]*ownMessage{}
	}
	for _, n := range notices {
		if a.messages[n.recipient] == nil {
			m := Message{Recipient: n.recipient, Topic: n.topic, Created: now.UTC(), Count: 1, Events: []Occurrence{*n.events[0]}}
			a.messages[n.recipient] = &ownMessage{Message: m, id: messageID(e, n.recipient)}
		}
	}
}

// try sends a message once.
func (a *alone) try(ctx context.Context, m *ownMessage, now time.Time) {
	_, err := a.deliver(ctx, m.id, &m.Message, m.since.IsZero())
	refusal := (*channel.RefusedError)(nil)
	if m.done = err == nil || errors.As(err, &refusal); !m.done {
		m.fail(now, err)
	}
	if err != nil {
		a.node.Log.Warn("a notification that the fleet has no leader could not be sent", "recipient", m.Recipient, "again", !m.done, "err", err)
	}
}
