package notify

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/palisade/palisade/agent/kit/edit"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/util/console"
)

type recipientCmd struct {
	Ls   recipientLsCmd  `cmd:"" aliases:"list" default:"1" list:"" help:"List the recipients."`
	Set  recipientSetCmd `cmd:"" help:"Add a recipient, or replace it."`
	Edit recipientSetCmd `cmd:"" edits:"set" help:"Change only the named options of a recipient."`
	Rm   recipientRmCmd  `cmd:"" aliases:"remove" several:"" help:"Delete a recipient that no rule names."`
}

type recipientLsCmd struct{}

func (*recipientLsCmd) Run(ctx context.Context, t console.Terminal) error {
	var all Setup
	if err := t.Get(ctx, "/v1/notify", nil, &all); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(all.Recipients)
	}
	var rows [][]string
	for _, r := range all.Recipients {
		rows = append(rows, []string{r.ID, r.Channel, r.Address, r.Language, r.TimeZone, r.Account})
	}
	return t.PrintTable([]string{"NAME", "BY", "ADDRESS", "LANGUAGE", "TIME ZONE", "ACCOUNT"}, rows)
}

type recipientSetCmd struct {
	Name        string `arg:"" help:"Name of your choice, which rules refer to."`
	Email       string `sets:"address" placeholder:"ADDRESS" edit:"channel,address" noreset:"" help:"E-mail address."`
	SMS         string `name:"sms" sets:"address" placeholder:"NUMBER" edit:"channel,address" noreset:"" help:"Phone number for SMS, with + and country code."`
	Webhook     string `sets:"address" placeholder:"URL" edit:"channel,address" noreset:"" help:"URL of a program that gets signed webhooks. If it has a password or a token, use --webhook-file."`
	WebhookFile string `sets:"address" placeholder:"FILE" edit:"channel,address" noreset:"" help:"File with the URL of a webhook, because others on the machine can read command lines; - is standard input."`
	Chat        string `sets:"address" placeholder:"URL" edit:"channel,address" noreset:"" help:"URL of a chat: that of a webhook of Slack, Discord, Mattermost or Microsoft Teams, telegram://BOT-TOKEN@CHAT-ID or ntfy://HOST/TOPIC. It is a secret, so use --chat-file."`
	ChatFile    string `sets:"address" placeholder:"FILE" edit:"channel,address" noreset:"" help:"File with the URL of a chat, because others on the machine can read command lines; - is standard input."`
	SecretFile  string `placeholder:"FILE" noreset:"" help:"File with the secret of the webhook; - is standard input. Without this flag, the secret stays as it is."`
	Language    string `enum:"en,ru" default:"en" help:"Language of the notifications: ${enum}."`
	TimeZone    string `placeholder:"ZONE" help:"Time zone for the hours of rules and the times in notifications, such as Europe/Moscow; default: UTC."`
	Account     string `placeholder:"ID" scope:"" help:"The customer to whom the recipient belongs. It then gets only events of this account and no staff notes, whatever a rule says."`
}

func (c *recipientSetCmd) Run(ctx context.Context, t console.Terminal) error {
	r := Recipient{Language: c.Language, TimeZone: c.TimeZone, Account: c.Account}
	given := 0
	for _, way := range []struct{ channel, address, file string }{
		{channel.Email, c.Email, ""}, {channel.SMS, c.SMS, ""}, {channel.Webhook, c.Webhook, c.WebhookFile}, {channel.Chat, c.Chat, c.ChatFile},
	} {
		if way.address != "" {
			r.Channel, r.Address = way.channel, way.address
			given++
		}
		if way.file != "" {
			var err error
			if r.Address, err = firstLine(way.file); err != nil {
				return err
			}
			r.Channel = way.channel
			given++
		}
	}
	if given > 1 || given == 0 && !edit.Partial(t) {
		return errors.New("give one of --email, --sms, --webhook, --webhook-file, --chat and --chat-file")
	}
	if c.SecretFile != "" {
		var err error
		if r.Secret, err = firstLine(c.SecretFile); err != nil {
			return err
		}
	}
	return saveRecipient(ctx, t, c.Name, r)
}

type recipientRmCmd struct {
	Name string `arg:"" help:"Recipient."`
}

func (c *recipientRmCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodDelete, routeOf("recipients", c.Name), nil, nil)
}

type ruleCmd struct {
	Ls   ruleLsCmd  `cmd:"" aliases:"list" default:"1" list:"" help:"List the rules."`
	Set  ruleSetCmd `cmd:"" help:"Add a rule, or replace it."`
	Edit ruleSetCmd `cmd:"" edits:"set" help:"Change only the named options of a rule."`
	Rm   ruleRmCmd  `cmd:"" aliases:"remove" several:"" help:"Delete a rule."`
}

type ruleLsCmd struct{}

func (*ruleLsCmd) Run(ctx context.Context, t console.Terminal) error {
	var all Setup
	if err := t.Get(ctx, "/v1/notify", nil, &all); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(all.Rules)
	}
	var rows [][]string
	for _, r := range all.Rules {
		row := []string{r.ID}
		for _, list := range [][]string{r.Events, r.Recipients, r.By, r.Owners, r.Nodes} {
			row = append(row, strings.Join(list, ", "))
		}
		rows = append(rows, append(row, strings.TrimSpace(r.Days+" "+r.Hours), r.Warning))
	}
	return t.PrintTable([]string{"NAME", "EVENTS", "TO", "BY", "OWNERS", "NODES", "HOURS", "WARNING"}, rows)
}

type ruleSetCmd struct {
	Name   string   `arg:"" help:"Name of your choice."`
	Events []string `required:"" scope:"" help:"incident, incident_over, decision, block_set, block_started, block_lifted, block_ended, exemption_granted, exemption_ending, exemption_ended, problem, problem_over, each also with a kind (incident:mail); volume_full; hourly or daily for the state of the fleet."`
	To     []string `required:"" sets:"recipients" placeholder:"RECIPIENT" scope:"" help:"Recipient of the notifications."`
	By     []string `scope:"" help:"Only blocks that these callers have set or lifted: one (token:billing), or all of a kind (user, token, unix, node)."`
	Owners []string `scope:"" help:"Only events about VMs of these accounts."`
	Nodes  []string `scope:"" help:"Only events on these nodes."`
	Days   string   `placeholder:"DAYS" scope:"" help:"Only on these days of the recipient's week, such as mon-fri or sat,sun."`
	Hours  string   `placeholder:"FROM-TO" scope:"" help:"Only between these times of the recipient's day, such as 08:00-20:00."`
}

func (c *ruleSetCmd) Run(ctx context.Context, t console.Terminal) error {
	r := Rule{Events: c.Events, Recipients: c.To, By: c.By, Owners: c.Owners, Nodes: c.Nodes, Days: c.Days, Hours: c.Hours}
	if err := saveRule(ctx, t, c.Name, r); err != nil {
		return err
	}
	var all Setup
	if err := t.Get(ctx, "/v1/notify", nil, &all); err != nil {
		t.Note("The rule is set, but it could not be checked whether everything that it names exists: %v\n", err)
		return nil
	}
	for _, rule := range all.Rules {
		if rule.ID == c.Name && rule.Warning != "" {
			t.Note("The rule is set, but %s.\n", rule.Warning)
		}
	}
	return nil
}

type ruleRmCmd struct {
	Name string `arg:"" help:"Rule."`
}

func (c *ruleRmCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodDelete, routeOf("rules", c.Name), nil, nil)
}
