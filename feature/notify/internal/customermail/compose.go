package customermail

import (
	"cmp"
	"net/mail"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

// ComposedMail is a mail as its recipient reads it.
type ComposedMail struct {
	Type     string `json:"type"`
	From     string `json:"from"`
	FromName string `json:"from_name"`
	ReplyTo  string `json:"reply_to,omitempty"`
	Subject  string `json:"subject"`
	Text     string `json:"text"`
}

// composer writes mails to one customer.
type composer struct {
	language.Texts
	zone         *time.Location
	settings     shared.CustomerMail
	site         customers.Site
	customer     string // the name in the greeting
	link, payURL string
}

func newComposer(view *fsm.View, account, link string) *composer {
	c := &composer{customer: shared.ProfileOf(view, account).Name, link: link, payURL: customers.PayURL(view, account)}
	c.Texts, c.zone = customers.Voice(view, account)
	c.settings, _ = Settings(view)
	c.site, _ = customers.KindSite.Get(view, customers.Fleet)
	return c
}

// Compose writes a mail in its account's language. link leads to the customer's page; it is "" if there is none.
func Compose(view *fsm.View, m *Mail, link string) ComposedMail {
	return newComposer(view, m.Account, link).compose(m)
}

func (c *composer) compose(m *Mail) ComposedMail {
	f := &m.Facts
	if f.protects() {
		c = new(*c)
		c.Texts = c.OfProtection()
	}
	out := ComposedMail{Type: f.Type, From: c.settings.From, FromName: cmp.Or(c.settings.Name, c.site.Name), ReplyTo: c.settings.ReplyTo}
	if contact, err := mail.ParseAddress(c.site.Contact); err == nil && out.ReplyTo == "" {
		out.ReplyTo = contact.Address
	}
	name, described, list := c.services(m)
	values := []string{
		"name", name, "service", described, "time", c.Time(f.Starts, c.zone),
		"percent", wholeNumber(f.Amount), "traffic", c.Size(uint64(f.Amount * 1e9)),
	}
	out.Subject = text.OneLine(c.Text("mail_subject_"+subjectKey(f), values...), ' ')
	greeting := c.Text("mail_greeting")
	if c.customer != "" {
		greeting = c.Text("mail_greeting_name", "customer", text.OneLine(c.customer, ' '))
	}
	paragraphs := slices.Concat(
		[]string{greeting, join(" ", c.Text("mail_"+f.Type, values...), c.effects(f)), list},
		c.explanation(f, name),
		[]string{c.Text("mail_closing") + "\n" + cmp.Or(c.settings.Signature, join("\n", out.FromName, c.site.Contact))},
	)
	out.Text = join("\n\n", paragraphs...) + "\n"
	return out
}

// join joins the parts that are not empty.
func join(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), separator)
}

func wholeNumber(value float64) string { return strconv.FormatFloat(value, 'f', 0, 64) }

// services names a mail's services for its subject and for its first sentence. If there are several, list has a line for each.
func (c *composer) services(m *Mail) (name, described, list string) {
	var lines []string
	for _, s := range m.Services {
		if s.Address != "" {
			s.Name += " (" + s.Address + ")"
		}
		lines = append(lines, s.Name)
	}
	switch {
	case len(lines) > 1:
		name = c.Text("mail_several", "count", strconv.Itoa(len(lines)+m.More))
		if m.More > 0 {
			lines = append(lines, c.Text("mail_more", "count", strconv.Itoa(m.More)))
		}
		return name, name, c.Text("mail_list") + "\n- " + strings.Join(lines, "\n- ")
	case len(lines) == 0, lines[0] == "":
		return c.Text("mail_account"), c.Text("mail_account"), ""
	case m.Services[0].VM == "":
		return lines[0], c.Text("mail_app", "name", lines[0]), ""
	}
	return m.Services[0].Name, c.Text("mail_server", "name", lines[0]), ""
}

func subjectKey(f *facts) string {
	if f.Type != started || len(f.Effects) != 1 {
		return f.Type
	}
	switch b := f.Effects[0].block(); {
	case b.CutsOff() && b.ActsOn(fsm.Both) && !f.Partial:
		return "offline"
	case f.Reason == fsm.ReasonAttack:
		return "attack"
	case customers.Cause(f.Abuse) == "mail" && b.ClosesPorts():
		return "mail"
	}
	return f.Type
}

// effects says what a restriction does, and until when.
func (c *composer) effects(f *facts) string {
	switch {
	case f.Others:
		return c.Text("mail_others")
	case len(f.Effects) == 0, f.Type == paused:
		return ""
	}
	var sentences []string
	for _, e := range f.Effects {
		sentences = append(sentences, e.describe(c))
	}
	if f.Partial {
		sentences = append(sentences, c.Text("mail_partial"))
	}
	switch {
	case f.Ongoing:
		sentences = append(sentences, c.Text("mail_until_over"))
	case f.Ends.IsZero():
		sentences = append(sentences, c.Text("mail_until_lifted"))
	default:
		sentences = append(sentences, c.Text("mail_until", "time", c.Time(f.Ends, c.zone)))
	}
	return join(" ", sentences...)
}

// explanation returns the paragraphs that say why, what to do, and how to object.
func (c *composer) explanation(f *facts, name string) []string {
	if f.Abuse == "" && len(f.Effects) == 0 {
		return []string{c.withURL("mail_link", c.link), c.Text("mail_questions")}
	}
	why, remedy, link := customers.Why(c, f.Reason), customers.Remedy(c, f.Reason), "mail_link"
	if f.Abuse != "" {
		why, remedy = customers.Abuse(c, f.Abuse, name), customers.Advice(c, f.Abuse)
		if f.Amount > 0 && incident.KindOf(f.Abuse).Unit != "" {
			why += " " + c.Text("mail_measured", "amount", wholeNumber(f.Amount)+" "+c.Text("unit_"+f.Abuse))
		}
	}
	applies := f.Type == started || f.Type == changed
	if f.Abuse != "" || f.Reason == fsm.ReasonAbuse && applies { // the page has the button
		link = "mail_link_fixed"
	}
	if f.Automatic && !f.Approved && applies {
		why += " " + c.Text("automatic")
	}
	if f.Type == abuse && !f.Starts.IsZero() {
		why += " " + c.Text("deadline", "time", c.Time(f.Starts, c.zone))
	}
	if f.Reason == fsm.ReasonUnpaid {
		if !applies {
			remedy = c.Text("mail_pay_in_time")
		}
		remedy = join(" ", remedy, c.withURL("mail_pay", c.payURL))
	}
	if len(f.Pages) > 0 {
		remedy += "\n\n" + c.Text("remove_pages") + "\n- " + strings.Join(f.Pages, "\n- ")
	}
	if f.Note != "" {
		why += "\n\n" + c.Text("mail_note") + "\n" + f.Note
	}
	return []string{why, remedy, c.withURL(link, c.link), c.Text("mail_object")}
}

// withURL returns a text and, on a line of its own, a URL. Without a URL it returns "".
func (c *composer) withURL(key, url string) string {
	if url == "" {
		return ""
	}
	return c.Text(key) + "\n" + url
}
