package notify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/sms"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/outbound"
	"github.com/palisade/palisade/internal/util/supervise"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	sendEvery  = time.Second
	firstPause = 5 * time.Second // pause after the first failure; it doubles with each further one
	maxPause   = 10 * time.Minute
	// giveUp is the age at which a message that can't be sent is given up.
	giveUp = 24 * time.Hour
	// refusedTime is how long the sender tries again with a message that a channel refuses while it takes others. Messages about the same VM
	// wait for that message.
	refusedTime = time.Hour
	// chatRefusedTime is refusedTime for a chat. With the last retry, the alerts behind the message wait for less than maxPause.
	chatRefusedTime = 4 * time.Minute
	// markTimeout limits the attempts to write the outcome of a message.
	markTimeout = time.Minute
	// gracePeriod is how long an attempt may go on after this node has lost the leadership, or is told to stop.
	gracePeriod = 10 * time.Second
	// alarmAfter is how long messages to a recipient may fail before that is a problem.
	alarmAfter = 30 * time.Second
	// problemTime is the form of times in problems. It has a zone, so that the web page can show them in that of the reader.
	problemTime = "2006-01-02 15:04:05Z"
)

// sender sends the messages in the replicated state, on the leader.
type sender struct {
	node    feature.Node
	network *outbound.Network
	wake    chan struct{}
	work    sync.WaitGroup
	tests   trials

	sessions sms.Sessions
	channels channelStates

	mu       sync.Mutex
	leading  bool
	lanes    map[string]*lane // by id of the recipient
	window   customerWindow
	handled  map[string]*fsm.PutObject // by id: messages that this node sends (nil), or whose outcome is not in the state yet
	skip     map[string]bool           // ids of messages that another node handles, until skipEnd
	skipEnd  time.Time
	setup    version   // version of the channels, recipients and customers' settings at the last look
	stored   []stored  // messages in the state
	storedAt version   // version of the messages when stored was read
	tidied   time.Time // when old messages were deleted last; used by Run only
}

// stored is a message with its object in the state.
type stored struct {
	*fsm.Object
	Message
	urgency urgency
}

func newSender(n feature.Node, network *outbound.Network) *sender {
	return &sender{node: n, network: network, wake: make(chan struct{}, 1), lanes: map[string]*lane{}, handled: map[string]*fsm.PutObject{}}
}

// Run sends until ctx ends. Attempts that have begun by then are finished, and their outcome is written.
func (s *sender) Run(ctx context.Context) error {
	s.begin(ctx)
	// Recipients count, too, because their lanes can outlive the last message.
	inUse := reconcile.HasObjects(kindMessage.Name(), kindRecipient.Name(), kindPause.Name())
	err := reconcile.Loop{Node: &s.node, Wake: s.wake, Every: sendEvery, While: inUse, Reconcile: s.reconcile}.Run(ctx)
	s.work.Wait()
	for _, c := range s.channels.all() { // the next leader needs the connections
		c.sessions.Close()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leading = false
	clear(s.lanes)
	return err
}

func (s *sender) reconcile(ctx context.Context) (time.Duration, error) {
	s.start(ctx, s.node.Now())
	return reconcile.Idle, errors.Join(s.storePauses(ctx), s.storePaces(ctx), s.tidy(ctx, s.node.Now()))
}

// version changes with the objects of some kinds: each write raises the newest revision, and a deletion alone lowers the number of objects.
type version struct {
	newest uint64
	count  int
}

func versionOf(view *fsm.View, kinds ...string) (v version) {
	for _, kind := range kinds {
		for o := range view.Objects(kind) {
			v.newest = max(v.newest, o.Revision)
			v.count++
		}
	}
	return v
}

// messages returns all messages, in the order of their ids. They are decoded only when one has changed, because messages is called every
// second.
func (s *sender) messages(view *fsm.View) []stored {
	if now := versionOf(view, kindMessage.Name()); now != s.storedAt {
		s.stored, s.storedAt = nil, now
		for o, m := range kindRankedMessage.All(view) {
			s.stored = append(s.stored, stored{o, m.Message, m.Urgency})
		}
	}
	return s.stored
}

// pending returns the messages that are due, by recipient and in the order in which they are to be sent.
func pending(messages []stored, now time.Time) map[string][]stored {
	out := map[string][]stored{}
	for _, m := range messages {
		if m.State == waiting && (!m.After.After(now) || fromWrongClock(m.Created, now)) {
			out[m.Recipient] = append(out[m.Recipient], m)
		}
	}
	for _, due := range out {
		sortByUrgency(due)
	}
	return out
}

// start starts to send to each recipient that has due messages, unless there is a pause after a failure.
func (s *sender) start(ctx context.Context, now time.Time) {
	view := s.node.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	due := pending(s.messages(view), now)
	setup := versionOf(view, kindChannel.Name(), kindRecipient.Name(), shared.CustomerMails.Name())
	changed := setup != s.setup
	s.setup = setup
	if changed {
		for _, c := range s.channels.all() {
			c.throttle.hurry(now)
		}
	}
	busyCustomers, anyCustomer := 0, false
	for id, l := range s.lanes {
		anyCustomer = anyCustomer || isCustomer(id)
		if l.busy && isCustomer(id) {
			busyCustomers++
		}
		to, known := kindRecipient.Object(view, id)
		if l.paused != 0 && (!known || to.Revision != l.paused) {
			l.paused = 0
		}
		if len(due[id]) == 0 && !l.busy && l.paused == 0 {
			delete(s.lanes, id)
		} else if changed { // somebody may have corrected what was wrong
			l.hurry()
		}
	}
	if !anyCustomer {
		s.window = customerWindow{}
	}
	for id, messages := range due {
		l := s.lanes[id]
		if l == nil {
			l = &lane{refused: map[string]*delay{}}
			s.lanes[id] = l
		}
		l.due = messages
		if l.busy || l.backsOff(now, l.highestDue(now)) {
			continue
		}
		if isCustomer(id) {
			busyCustomers++
			if busyCustomers > s.window.size() {
				continue
			}
		}
		l.busy = true
		s.work.Go(func() {
			defer supervise.Recover(ctx)
			s.send(ctx, l, messages)
		})
	}
}

// outlast returns a context that ends some time after ctx.
func outlast(ctx context.Context, by time.Duration) (longer context.Context, cancel context.CancelFunc) {
	longer, end := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		loop.Sleep(longer, by)
		end()
	})
	return longer, func() {
		stop()
		end()
	}
}

// one sends a message and writes the outcome. It returns an error if the message has to be sent again. refused is the time since which the
// channel has refused only this message; zero if it has not. first says that messages to this recipient have not failed before.
func (s *sender) one(ctx context.Context, o stored, refused time.Time, first bool) error {
	m := o.Message
	result, err := s.deliver(ctx, o.ID, &m, first)
	refusal, now := (*channel.RefusedError)(nil), s.node.Now()
	final := false
	if errors.As(err, &refusal) {
		patience := refusedTime
		if to, _ := kindRecipient.Get(s.node.View(), m.Recipient); to.Channel == channel.Chat {
			patience = chatRefusedTime
		}
		refusedLong := !refused.IsZero() && now.Sub(refused) > patience
		final = refusal.Reaction == channel.GiveUp || refusal.Reaction == channel.Ask || refusal.Reaction == channel.GoOn && refusedLong
	}
	held, isHeld := errors.AsType[*heldError](err)
	switch {
	case err == nil:
		m.State, m.Gateway, m.Answer, m.Subject = sent, result.channel, result.answer, line(result.subject, maxText)
	case final || now.Sub(m.dueSince()) > giveUp:
		m.State, m.Answer = failed, line(lastAnswer(err), maxText)
		s.node.Log.Warn("a notification is given up", "message", o.ID, "recipient", m.Recipient, "err", err)
	case isHeld && !held.attempted: // thousands of mails may wait like this, and each asks again and again
		s.release(o.ID)
		return err
	default:
		s.node.Log.Warn("a notification could not be sent yet", "message", o.ID, "recipient", m.Recipient, "err", err)
		s.release(o.ID)
		return err
	}
	s.finish(ctx, o, m)
	return nil
}

// finish writes what became of a message.
func (s *sender) finish(ctx context.Context, o stored, m Message) {
	m.Done = s.node.Now().UTC()
	if m.State == sent {
		m.Events = nil
	}
	outcome := kindMessage.Put(o.ID, m, o.Object)
	s.mu.Lock()
	s.handled[o.ID] = &outcome
	s.mu.Unlock()
	s.mark(ctx, outcome)
}

// mark writes the outcome of a message. It tries for a while: without it, the next leader would send the message again.
func (s *sender) mark(ctx context.Context, op fsm.PutObject) {
	ctx, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	for {
		res, err := s.node.Propose(ctx, fsm.Command{Actor: "node:" + s.node.ID, Op: op})
		switch {
		case err == nil && res.Err == nil:
			s.release(op.ID)
			return
		case s.changed(op):
			// The previous attempt wrote the outcome, but its answer was lost. Or events were added to the message while it was being sent: then it
			// is sent again with all of them.
			s.release(op.ID)
			return
		case err == nil:
			err = res.Err
		}
		if !loop.Sleep(ctx, sendEvery) {
			s.node.Log.Warn("the outcome of a notification can't be written into the state yet", "message", op.ID, "err", err)
			return
		}
	}
}

// marked reports whether a message no longer waits, because it was sent, given up or deleted.
func (s *sender) marked(id string) bool {
	m, _ := kindMessage.Get(s.node.View(), id)
	return m.State != waiting
}

// changed reports whether somebody has changed or deleted a message since it was read for op.
func (s *sender) changed(op fsm.PutObject) bool {
	o, known := kindMessage.Object(s.node.View(), op.ID)
	return !known || o.Revision != op.IfRevision
}

// Problem says what could not be sent, or "". Everybody who sees the state of the fleet reads it, so it has no addresses and no answers
// of servers.
func (s *sender) Problem(now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.leading {
		return ""
	}
	var texts []string
	for _, id := range slices.Sorted(maps.Keys(s.lanes)) {
		if text := s.lanes[id].problem(id, now); text != "" && !isCustomer(id) {
			texts = append(texts, text)
		}
	}
	lost, last := 0, ""
	view := s.node.View()
	for _, m := range s.messages(view) {
		// Messages to a deleted recipient are not counted, because nobody wants them any more. Whoever sends a test sees its result.
		if _, wanted := kindRecipient.Object(view, m.Recipient); wanted && m.Topic != test && m.State == failed && now.Sub(m.Done) < giveUp {
			lost, last = lost+1, m.ID+" to "+m.Recipient
		}
	}
	if lost > 0 {
		texts = append(texts, fmt.Sprintf("notifications given up in the last day: %d, the last one %s", lost, last))
	}
	if text := s.customerProblem(view, now); text != "" {
		texts = append(texts, text)
	}
	const limit = 2
	return text.FirstFew(texts, limit, "; ")
}

const (
	tidyEvery = time.Minute
	// Messages that were sent or given up are forgotten after keep, or when there are more than maxKept of their state. keepFailed is longer:
	// somebody has to see them.
	keep       = 7 * 24 * time.Hour
	keepFailed = 30 * 24 * time.Hour
	maxKept    = 500
)

// tidy deletes old messages once a minute.
func (s *sender) tidy(ctx context.Context, now time.Time) error {
	if now.Sub(s.tidied) < tidyEvery {
		return nil
	}
	s.tidied = now
	s.mu.Lock()
	ops := old(s.messages(s.node.View()), now)
	s.mu.Unlock()
	if err := reconcile.WriteEach(ctx, &s.node, ops); err != nil {
		s.tidied = time.Time{} // so that the retry writes again
		return fmt.Errorf("delete old notifications: %w", err)
	}
	return nil
}

// old returns the ops that delete old messages. If there are too many, the recipient and topic with the most lose theirs first. Otherwise
// the staff's messages about bans would displace those to customers.
func old(messages []stored, now time.Time) (ops []fsm.Op) {
	type ranked struct {
		*stored
		newer int // messages with the same state, recipient and topic
	}
	all, seen := make([]ranked, 0, len(messages)), map[[3]string]int{}
	for i, m := range slices.Backward(messages) {
		group := [3]string{m.State, m.Recipient, m.Topic}
		if m.Topic == topicCustomer { // thousands of accounts count as one recipient
			group[1] = ""
		}
		all = append(all, ranked{stored: &messages[i], newer: seen[group]})
		seen[group]++
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return a.newer - b.newer })
	kept := map[string]int{}
	for _, m := range all {
		longest := keep
		if m.State == failed {
			longest = keepFailed
		}
		if kept[m.State]++; m.State != waiting && (kept[m.State] > maxKept || now.Sub(m.Done) > longest) {
			ops = append(ops, kindMessage.Delete(m.ID, m.Revision))
		}
	}
	return ops[:min(len(ops), fsm.MaxBatchOps)]
}
