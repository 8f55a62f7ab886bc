package notify

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// The number of test messages is limited, because each can cost money, and an operator can send them to every recipient.
const (
	maxTests = 10 // in the whole fleet
	testTime = time.Hour
)

// askTest has the leader send a test message to a recipient. Only voters can open the passwords of channels.
const askTest fsm.Question[testQuestion, testAnswer] = "notify_test"

type testQuestion struct {
	Recipient string
	ID        string
}

type testAnswer struct {
	TestResult
	Wait time.Duration `json:"wait,omitempty"` // if too many were sent: the time until the next one is possible
}

// TestResult says what became of a test message.
type TestResult struct {
	Sent    bool   `json:"sent"`
	Gateway string `json:"gateway,omitempty"`
	Answer  string `json:"answer" doc:"What the channel answered, or why the notification was not sent"`
}

// Test answers askTest.
func (s *sender) Test(ctx context.Context, q testQuestion) *testAnswer {
	now := s.node.Now().UTC()
	done, wait := s.tests.begin(now)
	if wait > 0 {
		return &testAnswer{Wait: wait}
	}
	m := testMessage(q.Recipient, now)
	ctx, cancel := context.WithTimeout(ctx, channel.Timeout) // the API waits only a little longer for the result, see testWait
	defer cancel()
	by, err := s.deliver(ctx, q.ID, &m, true)
	refusal := (*channel.RefusedError)(nil)
	// After a timeout, or an answer that leaves the outcome open (channel.Ask), the message may have been sent and billed.
	done(err == nil || ctx.Err() != nil || errors.As(err, &refusal) && refusal.Reaction == channel.Ask)
	if err != nil {
		answer := err.Error()
		if ctx.Err() != nil { // err may only say that the connection was closed
			answer = fmt.Sprintf("no answer within %s; a slow server may still deliver the notification (%s)", channel.Timeout, answer)
		}
		return &testAnswer{TestResult: TestResult{Answer: answer}}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.lanes[q.Recipient]; l != nil {
		l.arrived()
	}
	return &testAnswer{TestResult: TestResult{Sent: true, Gateway: by.channel, Answer: by.answer}}
}

func testMessage(recipient string, now time.Time) Message {
	return Message{Recipient: recipient, Topic: test, Created: now, Count: 1, Events: []Occurrence{{Type: test, At: now}}}
}

// loggedTestsFormat is the first data format with test messages in the state. Older leaders would report a failed one as a problem.
const loggedTestsFormat = 20

// logTest adds a test message to the delivery log.
func logTest(ctx context.Context, f api.Fleet, q testQuestion, result TestResult) {
	if f.View().Writes() < loggedTestsFormat {
		return
	}
	m := testMessage(q.Recipient, time.Now().UTC())
	m.State, m.Done, m.Gateway, m.Answer = failed, m.Created, result.Gateway, line(result.Answer, maxText)
	if result.Sent {
		m.State, m.Events = sent, nil
	}
	id := messageID(&Occurrence{At: m.Created, key: q.ID}, q.Recipient)
	_, _ = f.Commit(ctx, kindMessage.Put(id, m, nil)) // an error would make the caller send, and pay for, another test
}

// trials counts the test messages of the last hour. Those that no channel took do not count, so that somebody who sets up a channel can go
// on trying.
type trials struct {
	mu    sync.Mutex
	times []time.Time
}

// begin counts a test message. If there were too many in the last hour, it returns the time until the next one is possible. Otherwise done
// must be called after the attempt.
func (t *trials) begin(now time.Time) (done func(sent bool), wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.times) > 0 && now.Sub(t.times[0]) >= testTime {
		t.times = t.times[1:]
	}
	if len(t.times) >= maxTests {
		return nil, testTime - now.Sub(t.times[0])
	}
	t.times = append(t.times, now)
	return func(sent bool) {
		t.mu.Lock()
		defer t.mu.Unlock()
		if i := len(t.times) - 1; !sent && i >= 0 {
			t.times = t.times[:i] // this may remove the time of another test, which is about the same
		}
	}, 0
}
