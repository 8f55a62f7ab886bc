package notify

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/channeltest"
	"github.com/palisade/palisade/feature/notify/channel/webhook"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// receiver is a program that gets webhooks.
type receiver struct {
	*httptest.Server
	mu      sync.Mutex
	status  int
	entered chan struct{} // gets an element for each request, before the answer
	gate    chan struct{} // requests are answered once it is closed
	ids     []string
	bodies  []Document
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{status: http.StatusOK, gate: make(chan struct{}), entered: make(chan struct{}, 1000)}
	close(r.gate)
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		r.entered <- struct{}{}
		r.mu.Lock()
		gate := r.gate
		r.mu.Unlock()
		<-gate
		body, err := io.ReadAll(q.Body)
		var doc Document
		if err = errors.Join(err, json.Unmarshal(body, &doc)); err != nil {
			t.Error(err)
		}
		key, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(testSecret, "whsec_"))
		id := q.Header.Get("Webhook-Id")
		if want := "v1," + webhook.Signature(key, id, q.Header.Get("Webhook-Timestamp"), body); q.Header.Get("Webhook-Signature") != want {
			t.Errorf("the signature is %q, want %q", q.Header.Get("Webhook-Signature"), want)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.status == http.StatusOK {
			r.ids, r.bodies = append(r.ids, id), append(r.bodies, doc)
		}
		w.WriteHeader(r.status)
	}))
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) answer(status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status = status
}

func (r *receiver) got() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ids
}

// sender lets a node become the leader, and returns its sender.
func (b *bed) sender(node string) *sender {
	n := b.node
	n.ID = node
	s := newSender(n, channeltest.Loopback())
	b.Set(func() {
		topic, answer := askHandled.By(s.Handled)
		b.Peers[node].Answers = map[string]fsm.Answerer{topic: answer}
	})
	s.begin(b.t.Context())
	return s
}

// round sends what is due at a time, and waits for the outcome.
func (s *sender) round(t *testing.T, now time.Time) {
	t.Helper()
	s.start(t.Context(), now)
	s.work.Wait()
}

func TestAWebhookIsTriedAgainUntilItArrives(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident")
	b.leader().run(time.Second)
	b.attack(0, 1)
	b.leader().run(2 * time.Second)
	r.answer(http.StatusServiceUnavailable)
	s, now := b.sender("n1"), time.Now()
	s.round(t, now)
	s.round(t, now)
	if len(r.entered) != 1 {
		t.Fatalf("%d attempts at once, want 1 and then a pause", len(r.entered))
	}
	since := s.lanes["billing"].since.UTC().Format(time.DateTime) + "Z" // with a zone, so that the web page can show it in that of the reader
	if why := s.Problem(now.Add(time.Minute)); !strings.Contains(why, "billing have failed since "+since) || strings.Contains(why, "503") {
		t.Errorf("after a minute the problem is %q", why)
	}
	if wait := (*s.Waiting(t.Context(), struct{}{}))["billing"]; !strings.Contains(wait.Why, "503") || wait.Next.Before(now.Add(firstPause)) {
		t.Errorf("the message waits because of %+v", wait)
	}
	r.answer(http.StatusOK)
	s.round(t, now.Add(time.Minute))
	s.round(t, now.Add(time.Hour))
	b.want("billing sent 1")
	if got := r.got(); len(got) != 1 || got[0] != b.messages()[0].ID || s.Problem(now.Add(time.Hour)) != "" {
		t.Errorf("it got %q, and the problem is %q", got, s.Problem(now))
	}
	if e := r.bodies[0].Events; len(e) != 1 || e[0].Type != incidentBegun || e[0].VM != "vm0" {
		t.Errorf("it was told %+v", e)
	}
}

// A gateway that was corrected is tried at once.
func TestAChangeEndsThePause(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident")
	b.leader().run(time.Second)
	b.attack(0, 1)
	b.leader().run(2 * time.Second)
	r.answer(http.StatusForbidden)
	s, now := b.sender("n1"), time.Now()
	s.round(t, now)
	r.answer(http.StatusOK)
	b.hook("billing", r.URL+"/right", "incident")
	s.round(t, now)
	b.want("billing sent 1")
}

// While the last leader still sends a message, or can't write down that it was sent, the next leader leaves the message alone.
func TestAHandoverSendsNothingTwice(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident")
	b.leader().run(time.Second)
	b.attack(0, 1)
	b.leader().run(2 * time.Second)
	r.gate = make(chan struct{})
	last := b.sender("n1")
	last.start(t.Context(), time.Now())
	<-r.entered
	next := b.sender("n2")
	next.round(t, time.Now())
	b.want("billing waiting 1")

	b.Set(func() { b.FailWith = func(fsm.Command) error { return errors.New("no leader") } })
	close(r.gate)
	for len(r.got()) == 0 {
		time.Sleep(time.Millisecond)
	}
	next = b.sender("n2")
	next.round(t, time.Now())
	b.Set(func() { b.FailWith = nil })
	last.work.Wait()
	next.round(t, time.Now())
	b.want("billing sent 1")
	if got := r.got(); len(got) != 1 {
		t.Errorf("it arrived %d times", len(got))
	}
}

// Nobody knows what a dead leader has sent. Its messages are sent again, with the same id.
func TestAfterADeadLeaderAMessageKeepsItsID(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident")
	b.leader().run(time.Second)
	b.attack(0, 1)
	b.leader().run(2 * time.Second)
	b.Set(func() {
		b.FailWith = func(c fsm.Command) error {
			if c.Actor == "node:n1" {
				return errors.New("dead")
			}
			return nil
		}
	})
	last := b.sender("n1")
	last.start(t.Context(), time.Now())
	for len(r.got()) == 0 {
		time.Sleep(time.Millisecond)
	}
	b.Set(func() { b.Peers["n1"].Down = true })
	b.sender("n2").round(t, time.Now())
	b.want("billing sent 1")
	b.Set(func() { b.FailWith = nil })
	last.work.Wait()
	if got := r.got(); len(got) != 2 || got[0] != got[1] {
		t.Errorf("it got %q, want the same id twice", got)
	}
}

// The sender works through a list of due messages, which can become outdated meanwhile.
func TestAMessageThatNoLongerWaitsIsSkipped(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident")
	b.wait("billing", time.Now(), "1-shop", "2-shop", "3-shop", "4-shop")
	r.gate = make(chan struct{})
	s := b.sender("n1")
	s.start(t.Context(), time.Now())
	<-r.entered
	b.Apply(kindMessage.Put("2-shop", Message{Recipient: "billing", State: sent}, nil)) // by the previous leader
	b.Apply(kindMessage.Delete("3-shop", 0))
	close(r.gate)
	s.work.Wait()
	if got := strings.Join(r.got(), " "); got != "1-shop 4-shop" {
		t.Errorf("it got %q, want neither the sent message nor the deleted one, and the one after them", got)
	}
}

// An outcome that is not in the state keeps the message from being sent again. Once the message has changed, it can't be written any more.
func TestAnUnwrittenOutcomeIsKeptUntilItsMessageChanges(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile fsm.Op
		kept      bool
	}{
		"unchanged": {kindMessage.Put("2-web", Message{State: waiting}, nil), true},
		"written":   {kindMessage.Put("1-shop", Message{State: sent}, nil), false},
		"deleted":   {kindMessage.Delete("1-shop", 0), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBed(t)
			b.wait("billing", time.Now(), "1-shop")
			s, m := newSender(b.node, nil), b.messages()[0]
			b.Apply(c.meanwhile)
			b.Set(func() { b.FailWith = func(fsm.Command) error { return errors.New("no leader") } })
			s.finish(t.Context(), m, Message{State: sent})
			if _, kept := s.handled[m.ID]; kept != c.kept {
				t.Errorf("%s: the outcome is kept: %t, want %t", name, kept, c.kept)
			}
		})
	}
}

// A dead server delays only its own messages.
func TestASlowServerHoldsUpNobodyElse(t *testing.T) {
	b, slow, fast := newBed(t), newReceiver(t), newReceiver(t)
	slow.gate = make(chan struct{})
	b.hook("slow", slow.URL, "incident")
	b.hook("zz-fast", fast.URL, "incident")
	b.leader().run(time.Second)
	b.attack(0, 1)
	b.leader().run(2 * time.Second)
	s := b.sender("n1")
	s.start(t.Context(), time.Now())
	<-slow.entered
	for !strings.Contains(b.summary(), "zz-fast sent 1") {
		time.Sleep(time.Millisecond)
	}
	close(slow.gate)
	s.work.Wait()
}

func TestWhatCantBeSentIsListed(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident")
	r.answer(http.StatusServiceUnavailable)
	now := time.Now()
	b.Apply(fsmtest.PutObject(kindMessage.Name(), "m1", Message{Recipient: "billing", State: waiting, Topic: incidentBegun,
		Created: now.Add(-giveUp - time.Minute), Count: 1}, 0))
	s := b.sender("n1")
	s.round(t, now)
	b.want("billing failed 1")
	if why := s.Problem(time.Now()); !strings.Contains(why, "m1 to billing") {
		t.Errorf("the problem is %q", why)
	}
	if status, text := b.call(http.MethodGet, "/v1/notify/messages?state=failed", nil); status != http.StatusOK ||
		!strings.Contains(text, "503") {
		t.Errorf("%d %s", status, text)
	}
	if status, text := b.call(http.MethodDelete, "/v1/notify/messages/m1", nil); status != http.StatusNoContent ||
		s.Problem(time.Now()) != "" {
		t.Errorf("%d %s, and the problem is %q", status, text, s.Problem(time.Now()))
	}
}

func TestOldMessagesAreForgotten(t *testing.T) {
	now := time.Now()
	all := []stored{}
	add := func(id, state string, age time.Duration) {
		all = append(all, stored{Object: &fsm.Object{Kind: kindMessage.Name(), ID: id}, Message: Message{State: state, Done: now.Add(-age)}})
	}
	add("a", sent, keep+time.Minute)
	add("b", failed, keep+time.Minute)
	add("c", failed, keepFailed+time.Minute)
	add("d", waiting, 0)
	for range maxKept + 2 {
		add("e", sent, time.Hour)
	}
	got := map[string]int{}
	for _, op := range old(all, now) {
		got[op.(fsm.DeleteObject).ID]++
	}
	if len(got) != 3 || got["a"] != 1 || got["c"] != 1 || got["e"] != 2 {
		t.Errorf("deleted %v", got)
	}
}

// A node that stops does not wait for a server that hangs.
func TestAnAttemptEndsAfterTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancel(t.Context())
		longer, cancel := outlast(ctx, gracePeriod)
		defer cancel()
		end()
		begin := time.Now()
		<-longer.Done()
		if took := time.Since(begin); took != gracePeriod {
			t.Errorf("it ended after %s, want %s", took, gracePeriod)
		}
	})
}

// TestADeletedRecipientIsNoProblem: what could not be sent to a recipient is not a problem once the recipient is deleted.
func TestADeletedRecipientIsNoProblem(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident")
	b.leader().run(time.Second)
	b.attack(0, 1)
	b.leader().run(2 * time.Second)
	r.answer(http.StatusServiceUnavailable)
	s, now := b.sender("n1"), time.Now()
	s.round(t, now)
	for _, path := range []string{"rules/billing", "recipients/billing"} {
		if status, text := b.call(http.MethodDelete, "/v1/notify/"+path, nil); status != http.StatusNoContent {
			t.Fatalf("%s: %d %s", path, status, text)
		}
	}
	s.round(t, now)
	b.want("billing failed 1")
	if why := s.Problem(now.Add(time.Minute)); why != "" {
		t.Errorf("the problem is %q", why)
	}
}

func TestALongAnswerEndsWithoutASecret(t *testing.T) {
	if got := (secretTexts{"canary"}).hide("the login can…"); got != "the login xxxxx…" {
		t.Error(got)
	}
}

// TestAnAnswerRepeatsNoSecret asks servers that answer with what they were sent.
func TestAnAnswerRepeatsNoSecret(t *testing.T) {
	b := newBed(t)
	status := http.StatusForbidden
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.WriteHeader(status)
		_, _ = w.Write(append([]byte("wrong login: "+r.URL.String()+" "), body...))
	}))
	defer server.Close()
	b.set("recipients/sms", Recipient{Channel: channel.SMS, Address: "+4915112345678"})
	b.hook("chat", server.URL+"/bot12345:canary-0/send", "incident")
	s := newSender(b.node, channeltest.Loopback())
	for _, body := range []string{"login=canary-1&to={to}&text={text}", `{"auth":["canary-2"],"to":"{to}","text":"{text}"}`} {
		b.set("gateways/sms", Gateway{URL: server.URL + "/v1/canary-3-0123456789?key=canary-4", Body: body})
		for _, status = range []int{http.StatusForbidden, http.StatusOK} {
			for _, to := range []string{"sms", "chat"} {
				result := s.Test(t.Context(), testQuestion{Recipient: to, ID: "t1"})
				if strings.Contains(result.Answer, "canary") || !strings.Contains(result.Answer, "wrong login: /") ||
					result.Sent != (status == http.StatusOK) {
					t.Errorf("%d to %s: %+v", status, to, result)
				}
			}
		}
	}
}

func TestWhetherAnotherGatewayCanTakeAMessage(t *testing.T) {
	b := newBed(t)
	b.set("gateways/a", Gateway{URL: "smtp://mail.example.com", From: "a@example.com"})
	b.set("gateways/sms", Gateway{URL: "smpps://sms.example.com"})
	if several(b.View(), channel.Email) {
		t.Error("a single mail server is hurried, and gets its mails again")
	}
	b.set("gateways/b", Gateway{URL: "smtps://mail.example.com", From: "a@example.com"})
	if !several(b.View(), channel.Email) || several(b.View(), channel.SMS) {
		t.Error("the second mail server is not seen")
	}
	for name, c := range map[string]struct {
		choice channelChoice
		want   bool
	}{
		"the first attempt":          {channelChoice{medium: channel.Email, first: true}, true},
		"a retry":                    {channelChoice{medium: channel.Email}, false},
		"a mail for only one server": {channelChoice{medium: channel.Email, only: "a", first: true}, false},
		"a channel with one gateway": {channelChoice{medium: channel.SMS, first: true}, false},
	} {
		if got := c.choice.hurries(b.View()); got != c.want {
			t.Errorf("%s has the short timeout: %t, want %t", name, got, c.want)
		}
	}
}

// TestTheFirstAnswerOfTheDNSCounts: a server that was public when its gateway was set never counts as one in the fleet's own networks,
// whatever its name resolves to later.
func TestTheFirstAnswerOfTheDNSCounts(t *testing.T) {
	b := newBed(t)
	inner, asked := false, 0
	isInner := func(id string) bool {
		t.Helper()
		o, known := b.View().Object(kindChannel.Name(), id)
		if !known {
			t.Fatal("there is no gateway " + id)
		}
		got, err := b.node.Inner(t.Context(), named(b.node, o, "mail.example.com"), func(context.Context, string) (bool, error) {
			asked++
			return inner, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	b.set("gateways/mail", Gateway{URL: "smtp://mail.example.com", From: "a@example.com"})
	b.set("gateways/old", Gateway{URL: "smtp://mail.example.com", From: "a@example.com"})
	if isInner("mail") || isInner("old") {
		t.Error("a public server is in the own networks")
	}
	if inner = true; isInner("mail") || asked != 2 {
		t.Errorf("another answer of the DNS counts; it was asked %d times", asked)
	}
	if status, text := b.call(http.MethodDelete, "/v1/notify/gateways/old", nil); status != http.StatusNoContent {
		t.Fatalf("%d %s", status, text)
	}
	b.set("gateways/mail", Gateway{URL: "smtp://mail.example.com", From: "b@example.com"})
	if !isInner("mail") {
		t.Error("an admin has set it again, and the old answer counts")
	}
	n := 0
	for range b.View().Objects(feature.KindServer) {
		n++
	}
	if n != 1 {
		t.Errorf("the fleet remembers %d servers, want 1", n)
	}
}

// TestTestMessagesHaveARate asks as an operator's program would: again and again.
func TestTestMessagesHaveARate(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.set("recipients/billing", Recipient{Channel: channel.Webhook, Address: r.URL, Secret: testSecret})
	s := newSender(b.node, channeltest.Loopback())
	now := time.Now()
	s.node.Now = func() time.Time { return now }
	b.Set(func() {
		topic, answer := askTest.By(s.Test)
		b.Peers["n1"].Answers = map[string]fsm.Answerer{topic: answer}
	})
	try := func(want int, says string) {
		t.Helper()
		if status, text := b.call(http.MethodPost, "/v1/notify/recipients/billing/test", nil); status != want || !strings.Contains(text, says) {
			t.Fatalf("%d %s, want %d %s", status, text, want, says)
		}
	}
	r.answer(http.StatusForbidden)
	for range maxTests + 2 { // refused ones cost nothing, and are not limited
		try(http.StatusOK, `"sent":false`)
	}
	r.answer(http.StatusOK)
	for range maxTests {
		try(http.StatusOK, `"sent":true`)
	}
	try(http.StatusConflict, "try again in 1h1m")
	if n := len(r.got()); n != maxTests {
		t.Errorf("%d were sent, want %d", n, maxTests)
	}
	now = now.Add(testTime)
	try(http.StatusOK, `"sent":true`)
}

// TestATestSMSThatMayHaveBeenBilledCounts: the gateway takes each SMS, with another answer than the admin expected, or too late.
func TestATestSMSThatMayHaveBeenBilledCounts(t *testing.T) {
	b, r := newBed(t), httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer r.Close()
	b.set("gateways/sms", Gateway{URL: r.URL + "?to={to}&text={text}", Expect: "queued"})
	b.set("recipients/ann", Recipient{Channel: channel.SMS, Address: "+4915112345678"})
	s := newSender(b.node, channeltest.Loopback())
	late, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	for i := range maxTests {
		if a := s.Test([]context.Context{t.Context(), late}[i%2], testQuestion{Recipient: "ann", ID: "test"}); a.Sent || a.Wait > 0 {
			t.Fatalf("the answer is %+v", a)
		}
	}
	if a := s.Test(t.Context(), testQuestion{Recipient: "ann", ID: "test"}); a.Wait == 0 {
		t.Errorf("after %d test messages there is no limit: %+v", maxTests, a)
	}
}

// TestADeletionAndAWriteChangeTheVersion writes at the log index by which the revision of the deleted object is made up for in a sum.
func TestADeletionAndAWriteChangeTheVersion(t *testing.T) {
	b := newBed(t)
	put := func(id, event string) fsm.PutObject {
		return fsmtest.PutObject(kindRule.Name(), id, Rule{Events: []string{event}}, 0)
	}
	sum := b.Apply(put("deleted", "incident")).Index + b.Apply(put("written", "incident")).Index
	before := versionOf(b.View(), kindRule.Name())
	for b.View().Index() < sum {
		b.Apply(fsm.PutAccount{ID: "a", Note: strconv.FormatUint(b.View().Index(), 10)})
	}
	b.Apply(fsm.Batch{Ops: []fsm.Op{fsm.DeleteObject{Kind: kindRule.Name(), ID: "deleted"}, put("written", "block")}})
	if after := versionOf(b.View(), kindRule.Name()); after == before {
		t.Errorf("the version is still %+v", after)
	}
}

// TestEventsThatComeWhileAMessageIsSentAreTold writes them as a decider does whose write took long. The message must not wait for ever.
func TestEventsThatComeWhileAMessageIsSentAreTold(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident")
	b.wait("billing", time.Now(), "1-shop")
	r.gate = make(chan struct{})
	s := b.sender("n1")
	s.start(t.Context(), time.Now())
	<-r.entered
	m := b.messages()[0].Message
	m.Count, m.Events = 2, append(m.Events, Occurrence{Type: incidentBegun, VM: "web"})
	b.Apply(fsmtest.PutObject(kindMessage.Name(), "1-shop", m, 0))
	close(r.gate)
	s.work.Wait()
	s.round(t, time.Now())
	b.want("billing sent 2")
}

func TestTestsAreInTheDeliveryLog(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident")
	s := b.sender("n1")
	b.Set(func() {
		topic, answer := askTest.By(s.Test)
		b.Peers["n1"].Answers[topic] = answer
	})
	b.call(http.MethodPost, "/v1/notify/recipients/billing/test", nil)
	b.want("billing sent 1")
	b.Apply(kindMessage.Delete(b.messages()[0].ID, 0))
	r.Close()
	b.call(http.MethodPost, "/v1/notify/recipients/billing/test", nil)
	b.want("billing failed 1")
	if m, problem := b.messages()[0], s.Problem(b.now); m.Topic != test || m.Answer == "" || problem != "" {
		t.Errorf("a failed test is logged as %+v, with the problem %q", m.Message, problem)
	}
}

// TestAnUnreadableGatewayIsNamedOnlyForItsChannel: whoever misses an SMS must not look for the fault at the mail server.
func TestAnUnreadableGatewayIsNamedOnlyForItsChannel(t *testing.T) {
	b := newBed(t)
	unreadable := sealedChannel{Gateway: Gateway{URL: "smtp://a:xxxxx@mail.example.com"}, Sealed: []byte("?")}
	b.Apply(fsmtest.PutObject(kindChannel.Name(), "mail", unreadable, 0))
	b.set("recipients/ann", Recipient{Channel: channel.SMS, Address: "+4915112345678"})
	b.set("recipients/bob", Recipient{Channel: channel.Email, Address: "bob@example.com"})
	s := newSender(b.node, channeltest.Loopback())
	for to, want := range map[string]string{"ann": "no channel sends sms", "bob": "mail: the sealed URL can't be opened"} {
		if got := s.Test(t.Context(), testQuestion{Recipient: to, ID: "t1"}); !strings.HasPrefix(got.Answer, want) {
			t.Errorf("%s: %q, want %q", to, got.Answer, want)
		}
	}
}

// TestASlowServerMayStillDeliverATest: the test ends before a slow server has answered, which is not a refusal.
func TestASlowServerMayStillDeliverATest(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident")
	ctx, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	result := b.sender("n1").Test(ctx, testQuestion{Recipient: "billing", ID: "t1"})
	if result.Sent || !strings.HasPrefix(result.Answer, "no answer within 30s") {
		t.Errorf("%+v", result)
	}
}

// TestASlowServerIsNamed: the API waits a little longer for the result of a test message than the leader waits for the server, so that it
// can say which server was silent.
func TestASlowServerIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t)
		b.set("recipients/ann", Recipient{Channel: channel.Email, Address: "ann@example.com"})
		b.Set(func() {
			topic, answer := askTest.By(func(context.Context, testQuestion) *testAnswer {
				return &testAnswer{TestResult: TestResult{Answer: "the server is silent"}}
			})
			b.Peers["n1"].Answers, b.Peers["n1"].Slow = map[string]fsm.Answerer{topic: answer}, channel.Timeout+time.Second
		})
		if status, text := b.call(http.MethodPost, "/v1/notify/recipients/ann/test", nil); !strings.Contains(text, "the server is silent") {
			t.Errorf("%d %s", status, text)
		}
	})
}
