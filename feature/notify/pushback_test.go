package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/state/objects/shared"
)

// alertTime is the promised 70 s without the time in which the decider collects events.
const alertTime = 67 * time.Second

func TestAlertsPassABurstAtARateLimit(t *testing.T) {
	const accounts, limit = 200, 60
	m := newMailRoom(t)
	r := m.relay("mail", relayLimits{mails: limit, period: time.Minute})
	m.mailCustomers(accounts)
	m.mailed(r, limit, 2*time.Second)
	m.alert(r, alertTime)
	if r.order[limit] != "noc" {
		t.Errorf("%s went first after the pause", r.order[limit])
	}
	_, refusedInPause, _ := r.counts()
	m.wantProblem("")
	for m.run(10 * time.Second); len(r.order) < accounts; m.run(10 * time.Second) {
		m.alert(r, time.Second)
		m.wantProblem("")
	}
	m.mailed(r, accounts+m.alerts, time.Minute)
	m.wantEachCustomerOnce(r, accounts)
	if _, refused, connections := r.counts(); refused != refusedInPause || refused >= accounts/10 || connections > defaultConnections {
		t.Errorf("%d attempts were refused, %d of them in the first pause, over %d connections", refused, refusedInPause, connections)
	}
	if took := m.clock().Sub(m.now); took > 5*time.Minute {
		t.Errorf("the mails took %s", took)
	}
}

func TestANewLeaderContinuesABurst(t *testing.T) {
	const accounts, limit = 100, 30
	for name, c := range map[string]struct{ before, alert time.Duration }{
		"paused": {10 * time.Second, alertTime}, "slowed down": {90 * time.Second, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMailRoom(t)
			r := m.relay("mail", relayLimits{mails: limit, period: time.Minute})
			m.mailCustomers(accounts)
			m.run(c.before)
			m.storePaces()
			m.elect("n2")
			m.run(time.Second)
			m.alert(r, c.alert)
			m.mailed(r, accounts+1, 5*time.Minute)
			m.wantEachCustomerOnce(r, accounts)
		})
	}
}

func (m *mailRoom) storePaces() {
	m.t.Helper()
	if _, err := m.s.reconcile(m.t.Context()); err != nil {
		m.t.Fatal(err)
	}
	m.s.work.Wait()
}

func TestAStoredPaceEndsWithItsChannel(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*mailRoom)
		kept   bool
	}{
		"unchanged": {func(*mailRoom) {}, true},
		"changed":   {func(m *mailRoom) { m.relay("mail", relayLimits{}) }, false},
		"deleted":   {func(m *mailRoom) { m.Apply(kindChannel.Delete("mail", 0)) }, false},
	} {
		m := newMailRoom(t)
		m.relay("mail", relayLimits{})
		channel, _ := kindChannel.Object(m.View(), "mail")
		m.Apply(kindPace.Put("mail", storedPace{Revision: channel.Revision, Measured: m.now, Period: time.Minute, Interval: time.Second}, nil))
		c.change(m)
		m.elect("n2")
		before := m.View().Index()
		m.storePaces()
		remark, _ := m.s.describeCustomerChannel(m.View(), m.clock())
		if _, kept := kindPace.Get(m.View(), "mail"); kept != c.kept || (remark != "") != c.kept || (m.View().Index() == before) != c.kept {
			t.Errorf("%s: the pace is kept: %t%s", name, kept, remark)
		}
	}
}

func TestTwoChannelsOnOneServer(t *testing.T) {
	const accounts, limit = 100, 30
	m := newMailRoom(t)
	r := m.relay("a", relayLimits{mails: limit, period: time.Minute})
	m.set("gateways/b", Gateway{URL: r.url, From: "alerts@example.com"})
	m.mailCustomers(accounts)
	m.Apply(shared.CustomerMails.Put("fleet", shared.CustomerMail{From: "support@example.net", Channel: "b"}, nil))
	m.run(time.Second)
	m.alert(r, alertTime)
	for range 3 {
		m.run(30 * time.Second)
		m.alert(r, time.Second)
	}
	m.mailed(r, accounts+m.alerts, 3*time.Minute)
	m.wantEachCustomerOnce(r, accounts)
}

func TestOnlyAlertsLeaveAChannelThatIsAtItsLimit(t *testing.T) {
	m := newMailRoom(t)
	first, second := m.relay("a", relayLimits{mails: 5, period: time.Hour}), m.relay("b", relayLimits{})
	m.mailCustomers(10)
	m.run(time.Second)
	_, before, _ := first.counts()
	m.alert(second, time.Second)
	if _, refused, _ := first.counts(); refused != before {
		t.Error("the alert has tried the paused channel")
	}
	m.run(limitAlarmAfter - 5*time.Second)
	m.wantProblem("")
	m.run(5 * time.Second)
	m.wantProblem("5 wait, and 0 were given up in the last day (the channel a has been paused by its server's rate limit since")
	if mails, _, _ := second.counts(); mails != 1 {
		t.Errorf("the staff's fallback has %d mails", mails)
	}
}

func TestACustomersOwnRecipientWaitsBehindAlerts(t *testing.T) {
	m := newMailRoom(t)
	first, second := m.relay("a", relayLimits{}), m.relay("b", relayLimits{})
	first.refuse("MAIL", "450 4.7.1 Error: too much mail from 127.0.0.1")
	m.tell("acme", "incident")
	events := []Occurrence{{Type: incidentBegun, VM: "shop", ToOwner: true}}
	message := Message{Recipient: "acme", State: waiting, Topic: incidentBegun, Created: m.now, Count: 1, Events: events}
	m.Apply(kindMessage.Put("1", message, nil))
	m.alert(second, time.Second)
	m.want("acme waiting 1, noc sent 1")
}

func TestIdleConnectionsMakeRoomForATestAndForTheNextLeader(t *testing.T) {
	m := newMailRoom(t)
	m.tell("ann", "incident")
	r := m.relay("mail", relayLimits{connections: 1})
	m.alert(r, time.Second)
	m.s.wantTest(t, "ok")
	m.alert(r, time.Second)
	term, end := context.WithCancel(t.Context())
	end()
	_ = m.s.Run(term) // it only ends the term
	m.elect("n2")
	m.alert(r, time.Second)
	if _, refused, connections := r.counts(); refused != 0 || connections != 4 {
		t.Errorf("%d of %d connections were refused, want 0 of 4", refused, connections)
	}
}

func TestAFailureOfTheChannelPausesAllItsMails(t *testing.T) {
	const accounts = 20
	for _, c := range []struct{ command, reply string }{
		{"CONNECT", "421 4.3.2 Service not available"},
		{"LOGIN", "535 5.7.8 Error: authentication failed"},
		{"MAIL", "530 5.7.0 Must issue a STARTTLS command first"},
		{"RCPT", "553 5.7.1 <support@example.net>: Sender address rejected: not owned by user noc"},
	} {
		t.Run(c.command, func(t *testing.T) {
			m := newMailRoom(t)
			r := m.relay("mail", relayLimits{})
			r.refuse(c.command, c.reply)
			m.mailCustomers(accounts)
			m.run(alarmAfter - time.Second)
			m.wantProblem("")
			m.run(time.Second)
			m.wantProblem("20 wait, and 0 were given up in the last day (the channel mail has been paused by failures since")
			m.queueAlert()
			m.run(time.Minute)
			m.wantProblem("notifications to noc have failed since")
			waiting := *m.s.Waiting(t.Context(), struct{}{})
			if why := waiting["noc"]; !strings.Contains(why.Why, c.reply[:3]) || !why.Next.After(m.clock()) {
				t.Errorf("the alert waits because of %+v", why)
			}
			if text := fmt.Sprint(waiting); strings.Contains(text, "<c") {
				t.Errorf("a customer's address is shown: %s", text)
			}
			if _, refused, _ := r.counts(); refused > 10 {
				t.Errorf("%d attempts were refused", refused)
			}
			r.refuse("", "")
			m.mailed(r, accounts+1, 2*time.Minute)
			m.wantEachCustomerOnce(r, accounts)
			if r.order[0] != "noc" {
				t.Errorf("%s went first", r.order[0])
			}
			m.wantProblem("")
		})
	}
}

func TestAllMailsLeaveAChannelThatIsDown(t *testing.T) {
	m := newMailRoom(t)
	first, second := m.relay("a", relayLimits{}), m.relay("b", relayLimits{})
	first.refuse("CONNECT", "554 5.3.2 No service")
	m.mailCustomers(20)
	m.alert(second, time.Second)
	m.wantEachCustomerOnce(second, 20)
	if _, refused, _ := first.counts(); refused > defaultConnections {
		t.Errorf("%d attempts were refused", refused)
	}
}

func TestARefusedSenderOfCustomersMailsDoesNotDelayAlerts(t *testing.T) {
	m := newMailRoom(t)
	r := m.relay("mail", relayLimits{})
	r.refuse("MAIL FROM:<support@", "550 5.7.1 not your address")
	m.mailCustomers(3)
	m.run(11 * time.Minute)
	m.alert(r, time.Second)
	m.run(5 * time.Second)
	m.wantProblem("3 wait") // otherwise each alert about the problem would end it
	m.Apply(shared.CustomerMails.Put("fleet", shared.CustomerMail{From: "alerts@example.com"}, nil))
	m.mailed(r, 4, 5*time.Second)
}

func TestWhoTriesAChannelThatHasBeenDownForLong(t *testing.T) {
	for name, try := range map[string]func(*mailRoom){
		"a new alert": func(m *mailRoom) { m.wait("ann", m.clock(), "1-shop") },
		"a test":      func(m *mailRoom) { m.s.wantTest(m.t, "ok") },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMailRoom(t)
			m.tell("ann", "incident")
			r := m.relay("mail", relayLimits{})
			r.refuse("CONNECT", "421 4.3.2 Service not available")
			m.queueAlert()
			m.run(3 * time.Minute)
			r.refuse("", "")
			try(m)
			m.mailed(r, 2, 2*time.Second)
		})
	}
}

func TestMailsExpireWhileTheirChannelIsPaused(t *testing.T) {
	m := newMailRoom(t)
	r := m.relay("mail", relayLimits{})
	r.refuse("CONNECT", "421 4.3.2 Service not available")
	m.mailCustomers(10)
	m.run(time.Second)
	m.skip(giveUp)
	m.run(time.Second)
	m.wantProblem("0 wait, and 10 were given up")
	r.refuse("", "")
	retried := m.messages()[0]
	retried.State, retried.After = waiting, m.clock()
	m.Apply(kindMessage.Put(retried.ID, retried.Message, retried.Object))
	m.mailed(r, 1, 10*time.Second)
	m.wantProblem("0 wait, and 9 were given up")
	m.skip(giveUp)
	m.wantProblem("")
}

func TestDeadDomainsDelayOnlyTheirMails(t *testing.T) {
	const dead = 2 * maxUnclear
	m := newMailRoom(t)
	r := m.relay("mail", relayLimits{})
	m.mailCustomers(dead, slices.Repeat([]string{"dead.example"}, dead)...)
	m.run(2 * time.Minute)
	m.wantProblem("")
	if _, refused, connections := r.counts(); refused < 4*dead || refused > 5*dead || connections > 2 {
		t.Errorf("%d attempts were refused, over %d connections", refused, connections)
	}
	m.skip(giveUp)
	m.run(time.Second)
	m.wantProblem("")
	if strings.Count(m.summary(), "failed") != dead {
		t.Errorf("after a day, the messages are %s", m.summary())
	}
}

func TestARelayThatFindsNoDomainIsReported(t *testing.T) {
	m := newMailRoom(t)
	m.relay("mail", relayLimits{})
	m.mailCustomers(customerLanes+1, slices.Repeat([]string{"dead.example"}, customerLanes+1)...)
	m.run(2 * time.Second)
	m.skip(alarmAfter)
	m.wantProblem("refused the last 51 addresses")
}

func TestUnclearRefusalsPauseBulkMailOnlyIfTheyAddUp(t *testing.T) {
	const denied = "554 5.7.1 Relay access denied"
	m := newMailRoom(t)
	r := m.relay("mail", relayLimits{})
	r.refuse("RCPT TO:<c", denied)
	m.mailCustomers(40)
	m.run(time.Second)
	m.alert(r, time.Second)
	if _, refused, _ := r.counts(); refused > maxUnclear+1 {
		t.Errorf("%d attempts were refused", refused)
	}
	m.run(alarmAfter)
	m.wantProblem("40 wait")

	m = newMailRoom(t)
	r = m.relay("mail", relayLimits{})
	r.refuse("RCPT TO:<c0@", denied)
	m.mailCustomers(1)
	m.run(5 * time.Minute)
	if remark, _ := m.s.describeCustomerChannel(m.View(), m.clock()); remark != "" {
		t.Errorf("after the retries of one mail: %s", remark)
	}
}

func TestMailsShareConnections(t *testing.T) {
	const accounts = 60
	for name, c := range map[string]struct {
		limits                relayLimits
		refusals, connections int
		rounds                int
	}{
		"few logins":          {relayLimits{logins: 2}, 0, 2, 2},
		"one connection":      {relayLimits{connections: 1}, 1, 2, 8},
		"sessions are short":  {relayLimits{perSession: 10}, 6, 8, 2},
		"idle ones are ended": {relayLimits{idle: time.Second / 2}, 6, 8, 2},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMailRoom(t)
			r := m.relay("mail", c.limits)
			m.mailCustomers(accounts)
			m.mailed(r, accounts, time.Duration(c.rounds)*sendEvery)
			m.alert(r, time.Second)
			m.wantEachCustomerOnce(r, accounts)
			if _, refused, connections := r.counts(); refused > c.refusals || connections > c.connections {
				t.Errorf("%d attempts were refused, over %d connections", refused, connections)
			}
		})
	}
}

func TestAServerThatTakesNoConnectionPausesTheChannel(t *testing.T) {
	m := newMailRoom(t)
	r := m.relay("mail", relayLimits{})
	r.refuse("CONNECT", "421 4.7.0 mail Error: too many connections from 127.0.0.1")
	m.mailCustomers(3)
	m.run(time.Minute)
	if _, refused, _ := r.counts(); refused > 12 {
		t.Errorf("%d attempts were refused", refused)
	}
}

func TestASlowedChannelIsNamedWithItsBacklog(t *testing.T) {
	m := newMailRoom(t)
	m.relay("mail", relayLimits{mails: 5, period: 5 * time.Second})
	m.mailCustomers(2 * customerLanes)
	m.run(15 * time.Second)
	if why := fmt.Sprint(*m.s.Waiting(t.Context(), struct{}{})); !strings.Contains(why, "mail: slowed down to 1620 mails an hour") {
		t.Errorf("the mails wait because of %s", why)
	}
	m.wantProblem("")
	for _, o := range m.messages() {
		o.Created = o.Created.Add(-backlogAfter)
		m.Apply(kindMessage.Put(o.ID, o.Message, o.Object))
	}
	m.wantProblem("over 30 minutes (the channel mail is slowed down to 1620 mails an hour by its server's rate limit)")
}

func TestAChangedSettingEndsTheWaitForAProbe(t *testing.T) {
	for name, change := range map[string]func(*mailRoom, *relay){
		"the channel":   func(m *mailRoom, r *relay) { m.set("gateways/mail", Gateway{URL: r.url, From: "noc@example.com"}) },
		"the recipient": func(m *mailRoom, _ *relay) { m.tell("ann", "incident") },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMailRoom(t)
			r := m.relay("mail", relayLimits{})
			r.refuse("MAIL", "550 5.7.1 not your address")
			m.queueAlert()
			m.run(90 * time.Second)
			r.refuse("", "")
			change(m, r)
			m.mailed(r, 1, time.Second)
		})
	}
}

func TestRefusedTokensPauseTheChannel(t *testing.T) {
	m, h := newMailRoom(t), newHostedMail(t)
	m.set("gateways/mail", h.channel(nil))
	h.locked(func() { h.expired = true })
	m.mailCustomers(maxUnclear - 1)
	m.run(alarmAfter)
	m.wantProblem("the channel mail has been paused")
}

func TestTheWindowOfCustomersFollowsTheChannel(t *testing.T) {
	m := newMailRoom(t)
	r := m.relay("mail", relayLimits{})
	r.refuse("MAIL", "450 4.7.1 Error: too much mail from 127.0.0.1")
	m.mailCustomers(customerLanes)
	m.run(2 * time.Second)
	if size := m.s.window.size(); size != 1 {
		t.Errorf("during a pause, %d mails are composed in each round", size)
	}
	r.refuse("", "")
	m.mailed(r, customerLanes, 16*time.Second)
}
