package customer

import (
	"strings"

	"github.com/palisade/palisade/feature/incident"
)

// words has the texts of the page in one language.
type words map[string]string

// fill returns a text in which each {name} is replaced. pairs has a name, its value, the next name, and so on.
func (w words) fill(key string, pairs ...string) string {
	for i := 0; i < len(pairs); i += 2 {
		pairs[i] = "{" + pairs[i] + "}"
	}
	return strings.NewReplacer(pairs...).Replace(w[key])
}

func english() words {
	w := words{
		"lang": "en", "otherLang": "ru", "otherName": "Русский", "title": "your servers", "units": "B kB MB GB TB", "point": ".",
		"expired":     "This link does not work any more. Please use the one in our latest message, or ask us for a new one.",
		"unavailable": "This page is not available at the moment. Please try again in a few minutes.",
		"contact":     "Questions? Contact us:", "account": "Account",
		"private": "Anybody who has this link can see this page.",

		"nothing":         "This account has no VMs and no apps.",
		"one online":      "{name} is online.",
		"all online":      "All your VMs and apps are online.",
		"one cut_off":     "{name} is cut off from the network.",
		"some cut_off":    "{count} of your {all} VMs and apps are cut off from the network.",
		"all cut_off":     "All your VMs and apps are cut off from the network.",
		"one restricted":  "{name} is online, but a part of its traffic is blocked.",
		"some restricted": "{count} of your {all} VMs and apps are online, but a part of their traffic is blocked.",
		"all restricted":  "Your VMs are online, but a part of their traffic is blocked.",
		"one uncertain":   "We can't tell at the moment whether {name} is online.",
		"some uncertain":  "We can't tell at the moment whether {count} of your {all} VMs and apps are online.",
		"all uncertain":   "We can't tell at the moment whether your VMs are online.",
		"one stopped":     "{name} is not running.",
		"some stopped":    "{count} of your {all} VMs and apps are not running.",
		"all stopped":     "None of your VMs and apps is running.",

		"online": "online", "stopped": "not running", "restricted": "restricted", "cut_off": "cut off", "uncertain": "not known",
		"things": "Your VMs and apps", "app": "App {name}", "more": "and {count} more",
		"blocks": "What is restricted", "planned": "What is planned", "incidents": "Incidents", "quotas": "Traffic",
		"everything": "All your VMs and apps", "all VMs": "All your VMs together",
		"used":          "{used} of {allowed} used. The next period begins on {end}.",
		"used at least": "At least {used} of {allowed} used. The next period begins on {end}.",

		"effect cut": "no traffic passes", "effect limit": "traffic is limited to {rate}", "effect ports": "closed ports {ports}",
		"effect gate": "new connections are limited", "way in": " (incoming)", "way out": " (outgoing)",
		"since": "Since", "from": "From", "until": "Until", "why": "Why", "note": "Our note", "do": "What to do",
		"why unpaid": "A bill is not paid.", "do unpaid": "Pay the bill. Then the block is lifted.",
		"why abuse":  "It was used against others.",
		"do abuse":   "Find the program that does this and remove it. If it is not yours, somebody has broken in: change all passwords and keys.",
		"why attack": "It is being attacked, and this protects it and other customers.", "do attack": "Nothing. It ends after the attack.",
		"why maintenance": "We are doing maintenance.", "do maintenance": "Nothing. It ends when we are done.",
		"why legal": "There is a legal requirement.",
		"why quota": "The traffic quota is used up.", "do quota": "Order more traffic, or wait for the next period.",
		"why traffic": "It had more traffic than allowed.",
		"why rule":    "This applies to all our customers.", "do rule": "If you need an exception, contact us.",
		"why other": "We have set this restriction.", "do other": "Contact us.",
		"do mail":      "Look at the queue and the log of your mail server, and at the forms of your sites. Change the passwords of mailboxes.",
		"do phishing":  "Remove the page. If it is not yours, somebody has broken in: update your site, and change all passwords.",
		"do copyright": "Remove the files, or tell us why you may offer them.",

		"began": "Began", "ended": "Ended", "measured": "We measured", "reported": "Reported for", "ports": "To ports",
		"window":   "{count}, up to {end}",
		"deadline": "Deadline", "unless": "Unless it stops, we will restrict the VM on {time}.",
		"trial": "Next trial", "next trial": "There was a trial lately. The next one is possible from {time}.",
		"fixed":    "I have fixed it",
		"tells":    "This tells our staff.",
		"lifts":    "This tells our staff, and lifts the restriction for a trial. If the abuse returns, so does the restriction.",
		"told":     "You told us on {time} that you have fixed it.",
		"on trial": "Thank you. We will watch the VM for a while. We will restrict it for this incident only if the abuse returns.",
	}
	for _, k := range incident.AllKinds() {
		w["kind "+k.ID], w["unit "+k.ID] = k.Name, k.Unit
	}
	return w
}
