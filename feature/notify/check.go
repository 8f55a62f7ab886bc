package notify

import (
	"net/mail"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/kinds"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/chat"
	"github.com/palisade/palisade/feature/notify/channel/email"
	"github.com/palisade/palisade/feature/notify/channel/sms"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// Limits of the numbers of objects.
const (
	maxChannels   = 20
	maxRecipients = 200
	maxRules      = 200
)

// room returns an error if a new object of this kind would exceed the limit. Replacing an existing one is always possible.
func room(f api.Fleet, kind, id string, limit int) error {
	n := 0
	for o := range f.View().Objects(kind) {
		if n++; o.ID == id {
			return nil
		}
	}
	if n >= limit {
		return api.Refuse(wire.CodeTooMany, "there are %d already, and no more are allowed", n)
	}
	return nil
}

// checkChannel checks the body of a request. A secret in it may be xxxxx, as the API shows secrets: then the stored secret stays.
func checkChannel(f api.Fleet, id string, g *Gateway) (object string, err error) {
	u, err := url.Parse(g.URL)
	if err != nil || u.Host == "" || channel.OfScheme(u.Scheme) == "" {
		return "", api.RefuseField("body.url", nil,
			"want a URL with a host: smtp://USER:PASSWORD@HOST for e-mail, or smpp://USER:PASSWORD@HOST, https://HOST/PATH?to={to}&text={text} or gammu://NODE for SMS")
	}
	switch u.Scheme {
	case "smtp", "smtps", "smtp+plain":
		if !isMail(g.From) {
			return "", api.RefuseField("body.from", g.From, "want the sender's e-mail address")
		}
		if auth := u.Query().Get("auth"); auth != "" && !slices.Contains(email.LoginMethods(), strings.ToUpper(auth)) {
			return "", api.RefuseField("body.url", nil, "want auth=METHOD with one of %s", strings.Join(email.LoginMethods(), ", "))
		}
	case "gammu":
		if n, known := f.View().Node(u.Hostname()); !known || !n.Member() {
			return "", api.RefuseField("body.url", nil, "there is no node %s; want gammu:// and the id of the node with the phone", u.Hostname())
		}
	case "smpp", "smpps":
		if a := u.Query().Get("alphabet"); a != "" && !strings.EqualFold(a, sms.Latin1) {
			return "", api.RefuseField("body.url", nil, "want alphabet=%s, or no alphabet for that of GSM", sms.Latin1)
		}
	case "http", "https":
		if !strings.Contains(u.RawQuery+g.Body, "{text}") && u.RawQuery != feature.Hidden && g.Body != feature.Hidden {
			return "", api.RefuseField("body.url", nil,
				"want {to} and {text} in the query of the URL or in the body, in place of the number and the text")
		}
	}
	if g.Plain && u.Scheme != "smpp" {
		return "", api.RefuseField("body.plain", g.Plain, "is only for smpp URLs")
	}
	if g.MaxConnections != 0 && g.connectionLimit() == 0 {
		return "", api.RefuseField("body.max_connections", g.MaxConnections, "is only for mail servers and HTTP channels")
	}
	if err := checkBearer(g, u); err != nil {
		return "", err
	}
	if err := checkOAuth(g, u); err != nil {
		return "", err
	}
	return id, room(f, kindChannel.Name(), id, maxChannels)
}

func isMail(s string) bool {
	a, err := mail.ParseAddress(s)
	return err == nil && a.Address == s
}

// plainNumber returns a phone number as gateways want it, from the forms in which phones and address books copy it.
func plainNumber(s string) string {
	s = strings.ReplaceAll(s, "(0)", "") // for calls within the country
	s = strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || unicode.In(r, unicode.Cf, unicode.Pd) || strings.ContainsRune("()./", r) { // Cf: marks of text direction
			return -1
		}
		return r
	}, s)
	if national, ok := strings.CutPrefix(s, "00"); ok {
		return "+" + national
	}
	return s
}

var phoneForm = regexp.MustCompile(`^\+[0-9]{6,15}$`)

func checkRecipient(f api.Fleet, id string, r *Recipient) (object string, err error) {
	switch r.Channel {
	case channel.Email:
		if !isMail(r.Address) {
			return "", api.RefuseField("body.address", r.Address, "want an e-mail address such as ann@example.com")
		}
	case channel.SMS:
		if number := plainNumber(r.Address); phoneForm.MatchString(number) {
			r.Address = number
		} else {
			return "", api.RefuseField("body.address", r.Address, "want a phone number with + and country code, such as +4915112345678")
		}
	case channel.Webhook:
		if u, err := url.Parse(r.Address); err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
			return "", api.RefuseField("body.address", nil, "want a URL such as https://billing.example.com/palisade")
		}
	case channel.Chat:
		if _, err := chat.Find(r.Address); err != nil {
			return "", api.RefuseField("body.address", nil, "%v", err)
		}
	}
	if r.Secret != "" && r.Channel != channel.Webhook {
		return "", api.RefuseField("body.secret", nil, "only webhooks have a secret")
	}
	if _, err := time.LoadLocation(r.TimeZone); err != nil || r.TimeZone == "Local" {
		return "", api.RefuseField("body.time_zone", r.TimeZone, "want a time zone such as Europe/Moscow")
	}
	if err := checkAccount(f.View(), id, r); err != nil {
		return "", err
	}
	return id, room(f, kindRecipient.Name(), id, maxRecipients)
}

// eventForm matches a type of events, alone or with a kind as in incident:mail.
var eventForm = regexp.MustCompile(
	`^(incident|incident_over|decision|block_set|block_started|block_lifted|block_ended|exemption_(granted|ending|ended)|problem|problem_over)(:[a-z0-9_-]{1,64})?$`)

func checkRule(f api.Fleet, id string, r *Rule) (object string, err error) {
	r.Generation = kinds.Present()
	for _, e := range r.Events {
		kind := unknownIncident(e)
		switch {
		case !eventForm.MatchString(e) && e != hourly && e != daily && e != volumeFull:
			return "", api.RefuseField("body.events", e,
				"want incident, incident_over, decision, block_set, block_started, block_lifted, block_ended, exemption_granted, exemption_ending, exemption_ended, problem or problem_over, each also with a kind as in incident:mail; volume_full; hourly; or daily")
		case kind != "":
			return "", api.RefuseField("body.events", e, "there are no incidents of the kind %s; want one of %s", kind, incidentKinds())
		}
	}
	for _, to := range r.Recipients {
		if _, known := kindRecipient.Object(f.View(), to); !known {
			return "", api.RefuseField("body.recipients", to, "there is no recipient %s: add it first", to)
		}
	}
	if _, err := r.on(); err != nil {
		return "", api.RefuseField("body.days", r.Days, "%v", err)
	}
	sent := r.Hours
	r.Hours = strings.Replace(sent, "-24:00", "-00:00", 1) // the page knows midnight only as 00:00
	if _, _, err := r.between(); err != nil {
		return "", api.RefuseField("body.hours", sent, "%v", err)
	}
	return id, room(f, kindRule.Name(), id, maxRules)
}

// checkUnused returns an error if a rule still names a recipient, which must not be deleted then.
func checkUnused(view *fsm.View, recipient string) error {
	for o, r := range kindRule.All(view) {
		if slices.Contains(r.Recipients, recipient) {
			return api.Refuse(wire.CodeConflict, "the rule %s names this recipient: change or delete the rule first", o.ID)
		}
	}
	return nil
}
