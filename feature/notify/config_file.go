package notify

import (
	"cmp"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

var (
	_ = objects.Configure(objects.Section{
		Name: "channels", Order: 80, Kind: &kindChannel.Info, Put: "put-notify-gateway", Delete: "delete-notify-gateway",
		Describe: describeChannelEntry,
	})
	_ = objects.Configure(objects.Section{
		Name: "recipients", Order: 81, Kind: &kindRecipient.Info, Put: "put-notify-recipient", Delete: "delete-notify-recipient",
		Describe: describeRecipientEntry,
	})
	_ = objects.Configure(objects.Section{
		Name: "rules", Order: 82, Kind: &kindRule.Info, Put: "put-notify-rule", Delete: "delete-notify-rule",
		Ignored: []string{"generation"}, Describe: describeRuleEntry,
	})
)

// describeChannelEntry masks a channel's secrets.
func describeChannelEntry(_ *fsm.View, o *fsm.Object, e *objects.Entry) {
	g, _ := kindChannel.Decode(o)
	e.Value = maskChannel(g)
}

// describeRecipientEntry masks the address in the same way. A recipient that a customer's rule names must stay with that rule.
func describeRecipientEntry(view *fsm.View, o *fsm.Object, e *objects.Entry) {
	r, _ := kindRecipient.Decode(o)
	r = maskRecipient(r)
	e.Value, e.Owner.Account = r, r.Account
	for _, rule := range kindRule.All(view) {
		if slices.Contains(rule.Recipients, o.ID) {
			e.Owner.Account = cmp.Or(e.Owner.Account, rule.customer(view))
		}
	}
}

func describeRuleEntry(view *fsm.View, o *fsm.Object, e *objects.Entry) {
	rule, _ := kindRule.Decode(o)
	e.Owner.Account = rule.customer(view)
}

// customer returns an account whose events the rule selects, or to which one of its recipients belongs; "" if there is none.
func (r *Rule) customer(view *fsm.View) string {
	if len(r.Owners) > 0 {
		return r.Owners[0]
	}
	for _, id := range r.Recipients {
		if to, _ := kindRecipient.Get(view, id); to.Account != "" {
			return to.Account
		}
	}
	return ""
}
