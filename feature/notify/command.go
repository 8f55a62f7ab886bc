package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/edit"
	"github.com/palisade/palisade/feature/notify/internal/customermail"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Notify notifyCmd `cmd:"" help:"Send notifications about events by e-mail, SMS, chats and webhooks."`
}

type notifyCmd struct {
	Channels   channelCmd            `cmd:"" help:"Channels for e-mail and SMS."`
	Recipients recipientCmd          `cmd:"" aliases:"recipient" help:"People, chats and programs that get notifications."`
	Rules      ruleCmd               `cmd:"" aliases:"rule" help:"Which recipients get notifications about which events, and when."`
	Customers  customermail.Commands `cmd:"" help:"Mails to all customers, in your name and their language."`
	Sent       sentCmd               `cmd:"" list:"created,done" help:"List sent, waiting and failed notifications."`
	Retry      retryCmd              `cmd:"" help:"Retry failed notifications."`
	Forget     forgetCmd             `cmd:"" help:"Delete failed notifications, which clears the problem in palisade status."`
	Test       testCmd               `cmd:"" several:"" help:"Send a test notification to a recipient and show what the channel answered."`
}

type channelCmd struct {
	Ls   channelLsCmd  `cmd:"" aliases:"list" default:"1" list:"" help:"List the channels."`
	Set  channelSetCmd `cmd:"" help:"Add a channel, or replace it."`
	Edit channelSetCmd `cmd:"" edits:"set" help:"Change only the named options of a channel."`
	Rm   channelRmCmd  `cmd:"" aliases:"remove" several:"" help:"Delete a channel."`
}

type channelLsCmd struct{}

func (*channelLsCmd) Run(ctx context.Context, t console.Terminal) error {
	var all Setup
	if err := t.Get(ctx, "/v1/notify", nil, &all); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(all.Gateways)
	}
	var rows [][]string
	for _, g := range all.Gateways {
		rows = append(rows, []string{g.ID, g.medium(), g.URL, g.From})
	}
	return t.PrintTable([]string{"NAME", "FOR", "URL", "FROM"}, rows)
}

type channelSetCmd struct {
	Name     string `arg:"" help:"Name of your choice. Several channels for e-mail, or for SMS, are tried in the order of their names."`
	URL      string `arg:"" optional:"" edit:"url" help:"smtp://HOST, smtps://HOST, smpp://HOST, https://HOST/PATH or gammu://NODE. If it has a password or a key, use --url-file."`
	URLFile  string `placeholder:"FILE" noreset:"" help:"File with the URL, because others on the machine can read command lines; - is standard input."`
	From     string `help:"Sender: an e-mail address, or for SMPP a number or a name."`
	Body     string `help:"For an HTTP channel: the form or JSON to post, with {to} and {text}. If it has a password or a key, use --body-file."`
	BodyFile string `sets:"body" placeholder:"FILE" help:"File with the body, because others on the machine can read command lines; - is standard input."`
	Expect   string `help:"For an HTTP channel: a text that its response has only if it accepted the notification."`
	Plain    bool   `scope:"" help:"For an smpp URL: allow foreign networks on the way, where others can read the login and the notifications."`

	OAuthFile      string `name:"oauth-file" sets:"oauth" placeholder:"FILE" help:"For Microsoft 365 or Google: JSON file with the credentials for an OAuth login; - is standard input."`
	BearerFile     string `sets:"bearer" placeholder:"FILE" help:"For an HTTP channel: file with a bearer token; - is standard input."`
	MaxConnections int    `placeholder:"N" help:"For a mail server or an HTTP channel: how many notifications are sent at once; 3 if not given."`
}

func (c *channelSetCmd) Run(ctx context.Context, t console.Terminal) error {
	missing := c.URL == "" && c.URLFile == "" && !edit.Partial(t)
	if missing || c.URL != "" && c.URLFile != "" {
		return errors.New("give either a URL or --url-file")
	}
	if c.URLFile != "" {
		var err error
		if c.URL, err = firstLine(c.URLFile); err != nil {
			return err
		}
	}
	if c.BodyFile != "" {
		if c.Body != "" {
			return errors.New("give either --body or --body-file")
		}
		var err error
		if c.Body, err = wholeText(c.BodyFile); err != nil {
			return err
		}
	}
	g := Gateway{URL: c.URL, From: c.From, Body: c.Body, Expect: c.Expect, Plain: c.Plain, MaxConnections: c.MaxConnections}
	if c.OAuthFile != "" {
		var err error
		if g.OAuth, err = wholeText(c.OAuthFile); err != nil {
			return err
		}
	}
	if c.BearerFile != "" {
		var err error
		if g.Bearer, err = wholeText(c.BearerFile); err != nil {
			return err
		}
	}
	return saveChannel(ctx, t, c.Name, g)
}

type channelRmCmd struct {
	Name string `arg:"" help:"Channel."`
}

func (c *channelRmCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodDelete, routeOf("gateways", c.Name), nil, nil)
}

func routeOf(kind, id string) string { return "/v1/notify/" + kind + "/" + url.PathEscape(id) }

// firstLine reads a secret: the first line of a file that is not empty. The name "-" stands for standard input.
func firstLine(name string) (string, error) {
	all, err := wholeText(name)
	for line := range strings.Lines(all) {
		if line = text.Trim(line); line != "" {
			return line, nil
		}
	}
	return "", err
}

// wholeText reads a text file, or standard input if the name is "-". An empty file is an error.
func wholeText(name string) (string, error) {
	var from io.Reader = os.Stdin
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return "", err
		}
		defer f.Close()
		from = f
	}
	b, err := io.ReadAll(text.NewReader(from))
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	all := text.Trim(string(b))
	if all == "" {
		return "", fmt.Errorf("%s is empty", name)
	}
	return all, nil
}

type sentCmd struct {
	State string `enum:"all,waiting,sent,failed" default:"all" help:"Only notifications in this state: ${enum}."`
	Limit int    `default:"50" all:"1000" help:"How many are listed, 1000 at most."`
}

func (c *sentCmd) Run(ctx context.Context, t console.Terminal) error {
	query := map[string]string{"limit": strconv.Itoa(c.Limit)}
	if c.State != "all" {
		query["state"] = c.State
	}
	return console.Show(ctx, t, "/v1/notify/messages", query, func(all *Messages) error {
		var rows [][]string
		for _, m := range all.Items {
			subject, answer := cmp.Or(m.Subject, fmt.Sprintf("%d events", m.Count)), m.answerAt(time.Now())
			if m.Topic == test {
				subject = "a test"
			}
			rows = append(rows, []string{text.Time(m.Created), m.State, m.Recipient, subject, answer, m.ID})
		}
		return t.PrintTable([]string{"DECIDED", "STATE", "TO", "SAYS", "ANSWER", "ID"}, rows)
	})
}

// answerAt returns the channel's answer, or why the message waits.
func (m *ListedMessage) answerAt(now time.Time) string {
	switch {
	case m.State != waiting:
		return m.Answer
	case m.Problem != "":
		return m.Problem
	case m.After.After(now):
		return "after many similar events, further ones are collected until " + text.Time(m.After)
	}
	return "waits for its turn"
}

// failedMessages selects messages that were given up: some by their ids, or all.
type failedMessages struct {
	IDs []string `arg:"" optional:"" name:"id" help:"Id of a notification, as palisade notify sent --state failed shows it."`
	All bool     `help:"All failed notifications."`
}

// each sends a request for each message.
func (c *failedMessages) each(ctx context.Context, t console.Terminal, method, suffix string) error {
	if c.All == (len(c.IDs) > 0) {
		return errors.New("give either ids of notifications or --all")
	}
	ids := c.IDs
	if c.All {
		var failures Messages
		if err := t.Get(ctx, "/v1/notify/messages", url.Values{"state": {failed}, "limit": {"1000"}}, &failures); err != nil {
			return err
		}
		for _, m := range slices.Backward(failures.Items) { // the oldest first
			ids = append(ids, m.ID)
		}
	}
	for i, id := range ids {
		if err := t.Send(ctx, method, routeOf("messages", id)+suffix, nil, nil); err != nil {
			if len(ids) > 1 {
				t.Note("%d of %d are done; not done: %s\n", i, len(ids), strings.Join(ids[i:], " "))
			}
			return fmt.Errorf("%s: %w", id, err)
		}
	}
	return nil
}

type retryCmd struct{ failedMessages }

func (c *retryCmd) Run(ctx context.Context, t console.Terminal) error {
	return c.each(ctx, t, http.MethodPost, "/retry")
}

type forgetCmd struct{ failedMessages }

func (c *forgetCmd) Run(ctx context.Context, t console.Terminal) error {
	return c.each(ctx, t, http.MethodDelete, "")
}

type testCmd struct {
	Recipient string `arg:"" help:"Recipient."`
}

func (c *testCmd) Run(ctx context.Context, t console.Terminal) error {
	var result TestResult
	if err := t.Send(ctx, http.MethodPost, routeOf("recipients", c.Recipient)+"/test", nil, &result); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(result)
	}
	if !result.Sent {
		return errors.New("not sent: " + result.Answer)
	}
	return t.PrintText("sent by " + result.Gateway + ": " + result.Answer + "\n")
}
