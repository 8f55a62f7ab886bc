package notify

import (
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
)

// Gateway is a server or a phone that sends e-mail or SMS.
type Gateway struct {
	URL    string `json:"url" minLength:"1" maxLength:"2000" example:"smtp://alerts@example.com:PASSWORD@mail.example.com" doc:"smtp, smtps or smtp+plain for e-mail; smpp, smpps, https, http or gammu for SMS. Passwords and queries are shown as xxxxx, and stay if the URL is sent back like that"`
	From   string `json:"from,omitempty" maxLength:"255" doc:"Sender: an e-mail address, or for SMS by SMPP a number or a name"`
	Body   string `json:"body,omitempty" maxLength:"2000" doc:"For an HTTP channel: the form or JSON to post, with {to} and {text}. Without it, the request is a GET. It is shown as xxxxx, and stays if it is sent back like that for the same server"`
	Expect string `json:"expect,omitempty" maxLength:"255" doc:"For an HTTP channel: a text that its response has only if it accepted the notification"`
	Plain  bool   `json:"plain,omitempty" doc:"For an smpp URL: allow foreign networks on the way, where others can read the login and the notifications"`

	OAuth          string `json:"oauth,omitempty" maxLength:"6000" doc:"For a mail server with an OAuth login: credentials as JSON. For Microsoft 365 they have tenant_id, client_id and client_secret; for Google they are the file of a service account or an authorized user. They are shown as xxxxx, and stay if they are sent back like that for the same server and mailbox"`
	MaxConnections int    `json:"max_connections,omitempty" minimum:"0" maximum:"200" doc:"For a mail server or an HTTP channel: how many notifications are sent at once; 3 if it is missing or 0"`

	Bearer string `json:"bearer,omitempty" maxLength:"4000" doc:"For an HTTP channel: a bearer token for the Authorization header. It is shown as xxxxx, and stays if it is sent back like that for the same server"`
}

// Recipient is a person, a chat or a program that gets messages.
type Recipient struct {
	Channel  string `json:"channel" enum:"email,sms,webhook,chat"`
	Address  string `json:"address" minLength:"1" maxLength:"2000" example:"ann@example.com" doc:"E-mail address; phone number with + and country code; or URL. For a chat: the URL of a webhook of Slack, Discord, Mattermost or Microsoft Teams; telegram://BOT-TOKEN@CHAT-ID; or ntfy://HOST/TOPIC"`
	Secret   string `json:"secret,omitempty" maxLength:"255" doc:"For a webhook: whsec_ and 24 to 64 random bytes in base64. It is never shown, and stays if it is not given"`
	Language string `json:"language,omitempty" enum:"en,ru" default:"en"`
	TimeZone string `json:"time_zone,omitempty" maxLength:"64" example:"Europe/Moscow" doc:"Time zone for the hours of rules and the times in notifications; UTC if it is missing"`
	Account  string `json:"account,omitempty" minLength:"1" maxLength:"100" doc:"The customer to whom the recipient belongs. It then gets only events of this account and no staff notes, whatever a rule says"`
}

// Rule selects events, and the recipients who get messages about them.
type Rule struct {
	Events     []string `json:"events" minItems:"1" maxItems:"50" nullable:"false" example:"[\"incident\"]" doc:"incident, incident_over, decision, problem and problem_over, also of one kind (incident:mail, problem:disk_full); block_set, block_lifted, block_started, block_ended, exemption_granted, exemption_ending, exemption_ended, also of one reason (block_set:abuse); volume_full; hourly and daily for the state of the fleet"`
	Recipients []string `json:"recipients" minItems:"1" maxItems:"50" nullable:"false" example:"[\"ann\"]"`
	By         []string `json:"by,omitempty" minItems:"1" maxItems:"50" example:"[\"user\",\"unix\"]" doc:"Only blocks that these callers have set or lifted: one (token:billing), or all of a kind (user, token, unix, node)"`
	Owners     []string `json:"owners,omitempty" minItems:"1" maxItems:"50" doc:"Only events about VMs of these accounts"`
	Nodes      []string `json:"nodes,omitempty" minItems:"1" maxItems:"50" doc:"Only events on these nodes"`
	Days       string   `json:"days,omitempty" minLength:"1" maxLength:"27" example:"mon-fri" doc:"Only on these days of the recipient's week, such as mon-fri or sat,sun; a night belongs to the day on which it begins"`
	Hours      string   `json:"hours,omitempty" minLength:"1" maxLength:"11" example:"08:00-20:00" doc:"Only between these times of the recipient's time zone, each day; 20:00-08:00 is the night"`

	Generation int `json:"generation,omitempty" doc:"Which kinds of incidents existed when it was set: incident and incident_over mean only those. It is ignored in requests"`
}

// sealedChannel and sealedRecipient are the objects as the state stores them. The fields whose names begin with Sealed have the encrypted
// secrets; the embedded Gateway or Recipient is without them.
type sealedChannel struct {
	Gateway
	Sealed       []byte `json:"sealed,omitempty"` // the whole URL
	SealedBody   []byte `json:"sealed_body,omitempty"`
	SealedOAuth  []byte `json:"sealed_oauth,omitempty"`
	SealedBearer []byte `json:"sealed_bearer,omitempty"`
	// Asked says that the URL was set together with Plain. See plain.
	Asked bool `json:"asked,omitempty"`
}

type sealedRecipient struct {
	Recipient
	Sealed       []byte `json:"sealed,omitempty"` // the whole URL
	SealedSecret []byte `json:"sealed_secret,omitempty"`
}

// medium returns whether the channel takes e-mail or SMS.
func (g *Gateway) medium() string {
	scheme, _, _ := strings.Cut(g.URL, ":")
	return channel.OfScheme(scheme)
}

func (g *sealedChannel) url() feature.SecretURL {
	return feature.SecretURL{Shown: g.URL, Sealed: string(g.Sealed)}
}

func (r *sealedRecipient) url() feature.SecretURL {
	return feature.SecretURL{Shown: r.Address, Sealed: string(r.Sealed)}
}

// hasURL reports whether the address is a URL, which can have secrets.
func (r *Recipient) hasURL() bool { return r.Channel == channel.Webhook || r.Channel == channel.Chat }

// zone returns the time zone of a recipient, which was checked when it was set.
func (r *Recipient) zone() *time.Location {
	if z, err := time.LoadLocation(r.TimeZone); err == nil {
		return z
	}
	return time.UTC
}

// State of a message.
const (
	waiting = "waiting"
	sent    = "sent"
	failed  = "failed" // given up
)

// dueSince returns when a message became due: when it was decided, when it stopped collecting events, or when somebody had it tried again.
func (m *Message) dueSince() time.Time {
	if m.After.After(m.Created) {
		return m.After
	}
	return m.Created
}

// fromWrongClock reports whether a stored time was taken from a clock that was ahead. Nothing may wait for such a time.
func fromWrongClock(stored, now time.Time) bool { return stored.Sub(now) > 5*time.Minute }

// Message tells one recipient of one or more events of a topic.
type Message struct {
	Recipient string       `json:"recipient"`
	State     string       `json:"state" enum:"waiting,sent,failed"`
	Topic     string       `json:"topic" enum:"incident,decision,block,problem,report,exemption,volume,customer,move,test"`
	Created   time.Time    `json:"created" doc:"When the notification was made"`
	After     time.Time    `json:"after,omitzero" doc:"Until when further events are added to the notification before it is sent; or when somebody had a notification sent again that was given up"`
	Count     int          `json:"count" doc:"Number of events that the notification is about"`
	Subject   string       `json:"subject,omitempty" doc:"Subject of the notification; missing while it waits"`
	Done      time.Time    `json:"done,omitzero" doc:"When the notification was sent or given up"`
	Gateway   string       `json:"gateway,omitempty" doc:"Channel that accepted the notification"`
	Answer    string       `json:"answer,omitempty" doc:"Last response of the channel"`
	Events    []Occurrence `json:"events,omitempty" doc:"The first of the events; missing once the notification is sent"`
}
