package notify

import (
	"context"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/fanout"
)

// When a leader loses its leadership, it may be sending a message, or may have sent one without having been able to write that down. The
// next leader asks for such messages before it sends, so that they arrive once. A message can arrive twice only if a leader dies between
// sending it and writing that down.

const (
	handoverTimeout = time.Second
	// handoverWait is how long the next leader leaves such messages to the previous one. After that it sends them itself.
	handoverWait = channel.Timeout
)

// askHandled asks a node for the messages that it is sending, or has sent although the replicated state does not say so yet.
const askHandled fsm.Question[struct{}, []string] = "notify_handled"

// Handled answers askHandled.
func (s *sender) Handled(context.Context, struct{}) *[]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := []string{}
	for id := range s.handled {
		out = append(out, id)
	}
	return &out
}

// begin prepares the sender after this node has become the leader.
func (s *sender) begin(ctx context.Context) {
	skip := map[string]bool{}
	s.mu.Lock()
	due := pending(s.messages(s.node.View()), s.node.Now())
	s.mu.Unlock()
	if len(due) > 0 {
		// A message that a silent node has sent may be sent again, which is better than losing it.
		answers, _ := fanout.Ask(ctx, fanout.Members(s.node.View(), s.node.Ask, s.node.Distance.Call(handoverTimeout)), askHandled, struct{}{})
		for _, a := range answers {
			if a.Node == s.node.ID {
				continue
			}
			for _, id := range *a.Answer {
				skip[id] = true
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loadPauses()
	s.loadPaces()
	s.leading, s.skip, s.skipEnd = true, skip, time.Now().Add(handoverWait)
}

// take reports whether this node is to send a message now: not if it was sent, and not if another node sends it. If this node has sent it
// but the state does not say so yet, outcome is the op that says so.
func (s *sender) take(id string) (mine bool, outcome *fsm.PutObject) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.marked(id) {
		delete(s.handled, id)
		return false, nil
	}
	if outcome, known := s.handled[id]; known {
		return false, outcome
	}
	if s.skip[id] && time.Now().Before(s.skipEnd) {
		return false, nil
	}
	s.handled[id] = nil
	return true, nil
}

func (s *sender) release(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.handled, id)
}

// failure says why messages wait.
type failure struct {
	Why  string
	Next time.Time
}

// askWaiting asks the leader why messages wait. The reasons are listed by recipient, or by message if only that one is refused.
const askWaiting fsm.Question[struct{}, map[string]failure] = "notify_waiting"

// Waiting answers askWaiting.
func (s *sender) Waiting(context.Context, struct{}) *map[string]failure {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string]failure{}
	for id, l := range s.lanes {
		for message, d := range l.refused {
			out[message] = failure{Why: line(d.err, maxText), Next: d.next.UTC()}
		}
		if held := s.window.held; held != nil && isCustomer(id) {
			out[id] = failure{Why: line(held.reason, maxText), Next: held.until.UTC()}
		}
		if l.err != "" {
			next := l.next
			if l.resumes.After(next) {
				next = l.resumes
			}
			out[id] = failure{Why: line(l.err, maxText), Next: next.UTC()}
		}
		if l.paused != 0 {
			out[id] = failure{Why: line("the recipient is paused: "+l.answer, maxText)}
		}
	}
	return &out
}
