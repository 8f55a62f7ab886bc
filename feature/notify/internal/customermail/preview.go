package customermail

import (
	"cmp"
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
)

type previewInput struct {
	Language string `query:"language" maxLength:"35" doc:"A tag such as de; by default that of accounts without a language"`
}

// MailPreview is the body of GET /v1/customer-mail/preview.
type MailPreview struct {
	Language string         `json:"language" doc:"The closest language that the fleet has"`
	Items    []ComposedMail `json:"items" nullable:"false"`
}

func preview(_ context.Context, f api.Fleet, in *previewInput) (*feature.Output[MailPreview], error) {
	c := newComposer(f.View(), "ACCOUNT", "")
	if in.Language != "" {
		c.Texts = language.For(f.View(), in.Language)
	}
	if c.site.URL != "" {
		c.link = c.site.URL + customers.PagePath + "EXAMPLE"
	}
	c.settings.From, c.site.Name = cmp.Or(c.settings.From, "support@example.net"), cmp.Or(c.site.Name, "Example Hosting")
	out := MailPreview{Language: c.Tag()}
	for _, m := range samples(time.Now()) {
		out.Items = append(out.Items, c.compose(&m))
	}
	return &feature.Output[MailPreview]{Body: out}, nil
}

// samples returns a mail for each subject.
func samples(now time.Time) []Mail {
	vms := []service{{VM: "101", Name: "shop1", Address: "192.0.2.7"}, {VM: "102", Name: "shop2", Address: "192.0.2.8"}}
	vm, app, tomorrow := vms[:1], []service{{Name: "blog"}}, now.Add(24*time.Hour)
	cutOff := []effect{{Kind: fsm.Drop, Direction: fsm.Both}}
	gate := []effect{{Kind: fsm.Gate, Direction: fsm.Both}}
	limit := []effect{{Kind: fsm.Limit, Direction: fsm.Both, Rate: fsm.Rate{Bits: 10e6}}}
	smtp := []effect{{Kind: fsm.Ports, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}}
	return []Mail{
		{Services: vm, Facts: facts{Type: started, Effects: smtp, Abuse: "mail", Amount: 2800, Starts: now, Automatic: true, Ongoing: true}},
		{Services: vm, Facts: facts{Type: started, Effects: gate, Reason: fsm.ReasonAttack, Starts: now, Automatic: true, Ongoing: true}},
		{Services: vm, Facts: facts{Type: started, Effects: limit, Reason: "quota", Starts: now, Ends: tomorrow, Automatic: true}},
		{Services: vms, Facts: facts{Type: started, Effects: cutOff, Reason: fsm.ReasonUnpaid, Starts: now}},
		{Services: vm, Facts: facts{Type: planned, Effects: cutOff, Reason: fsm.ReasonMaintenance, Starts: tomorrow, Note: "…"}},
		{Services: vm, Facts: facts{Type: rescheduled, Effects: cutOff, Reason: fsm.ReasonUnpaid, Starts: tomorrow}},
		{Services: vm, Facts: facts{Type: changed, Effects: cutOff, Reason: fsm.ReasonAbuse, Starts: now, Ends: tomorrow}},
		{Services: vm, Facts: facts{Type: paused, Effects: cutOff, Reason: fsm.ReasonUnpaid, Starts: tomorrow}},
		{Services: vm, Facts: facts{Type: lifted, Starts: now}},
		{Services: vm, Facts: facts{Type: canceled, Starts: tomorrow, Others: true}},
		{Services: vm, Facts: facts{Type: abuse, Abuse: "report_phishing", Pages: []string{"hxxps[:]//shop[.]example/login"}, Starts: tomorrow}},
		{Services: vm, Facts: facts{Type: incident.QuotaNear, Amount: 1600}},
		{Facts: facts{Type: incident.QuotaUsed, Amount: 2000}},
		{Services: app, Facts: facts{Type: volumeFull, Amount: 92}},
		{Services: app, Facts: facts{Type: appDown, Starts: now}},
	}
}
