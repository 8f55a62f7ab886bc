package customermail

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/console"
)

// Commands is "palisade notify customers".
type Commands struct {
	Show    showCmd    `cmd:"" default:"1" help:"Show whether customers are mailed, and in whose name."`
	On      onCmd      `cmd:"" help:"Mail every account that has an address, from now on. Options that you leave out keep their values."`
	Off     offCmd     `cmd:"" help:"Stop mailing customers, and delete these settings. Mails that still wait are not sent."`
	Preview previewCmd `cmd:"" help:"Print a sample of each mail, without sending it."`
}

type showCmd struct{}

func (*showCmd) Run(ctx context.Context, t console.Terminal) error {
	var s shared.CustomerMail
	if err := t.Get(ctx, settingsPath, nil, &s); err != nil {
		return err
	}
	return printSettings(t, &s)
}

func printSettings(t console.Terminal, s *shared.CustomerMail) error {
	switch {
	case t.JSON():
		return t.PrintJSON(s)
	case s.From == "":
		return t.PrintText("customers are not mailed; see palisade notify customers on --help\n")
	}
	return t.PrintTable([]string{"FROM", "NAME", "REPLY TO", "CHANNEL", "UNPAID", "SIGNATURE"},
		[][]string{{s.From, s.Name, s.ReplyTo, s.Channel, strconv.FormatBool(s.Unpaid), s.Signature}})
}

type onCmd struct {
	From      string  `placeholder:"ADDRESS" help:"The sender's address, such as support@example.net."`
	Name      *string `clear:"" help:"Your company's name; by default that of palisade account site."`
	ReplyTo   *string `clear:"" placeholder:"ADDRESS" help:"Where replies go; by default to the site's contact, or to the sender."`
	Signature *string `clear:"" help:"The last lines of each mail; by default your company's name and contact."`
	Channel   *string `clear:"" help:"Send these mails only through this channel."`
	Unpaid    *bool   `negatable:"" help:"Also mail about blocks with the reason unpaid, which billing systems usually announce."`
}

func (c *onCmd) Run(ctx context.Context, t console.Terminal) error {
	var s shared.CustomerMail
	if err := t.Get(ctx, settingsPath, nil, &s); err != nil {
		return err
	}
	s = shared.CustomerMail{
		From: cmp.Or(c.From, s.From), Name: *cmp.Or(c.Name, &s.Name), ReplyTo: *cmp.Or(c.ReplyTo, &s.ReplyTo),
		Signature: *cmp.Or(c.Signature, &s.Signature), Channel: *cmp.Or(c.Channel, &s.Channel), Unpaid: *cmp.Or(c.Unpaid, &s.Unpaid),
	}
	if err := t.Put(ctx, settingsPath, s, &s); err != nil {
		return err
	}
	return printSettings(t, &s)
}

type offCmd struct{}

func (*offCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodDelete, settingsPath, nil, nil)
}

type previewCmd struct {
	Language string `placeholder:"TAG" help:"The language, such as de; by default that of accounts without one."`
}

func (c *previewCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, settingsPath+"/preview", map[string]string{"language": c.Language}, func(all *MailPreview) error {
		if c.Language != "" && !strings.EqualFold(c.Language, all.Language) {
			t.Note("The fleet has no texts for %s, so such customers get %s.\n", c.Language, all.Language)
		}
		var mails []string
		for _, m := range all.Items {
			mails = append(mails, fmt.Sprintf("From: %s <%s>\nReply-To: %s\nSubject: %s\n\n%s",
				m.FromName, m.From, cmp.Or(m.ReplyTo, m.From), m.Subject, m.Text))
		}
		return t.PrintText(strings.Join(mails, "\n"+strings.Repeat("-", 72)+"\n"))
	})
}
