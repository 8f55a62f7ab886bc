package cli

import (
	"cmp"
	"reflect"
	"regexp"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/help"
)

// codeAliases maps standard names of incident kinds and problems to the codes that the API uses.
func codeAliases() map[string]string {
	return map[string]string{
		"spam": "mail", "report_spam": "report_mail",
		"brute_force": "guessing", "report_brute_force": "report_guessing", "carpet_bombing": "spread_in",
		"token_expiring": "token_ending", "thresholds_unreported": "ceilings_unreported", "files_not_replicated": "files_not_copied",
	}
}

// valueAliases returns the aliases that a flag or an argument accepts, by its command's path and its own name. Other values are
// never translated, because a VM or an account may have such a name.
func valueAliases() map[string]map[string]string {
	codes, events := codeAliases(), codeAliases()
	// In an event such as block_set:spam, the word is a custom reason of blocks.
	delete(events, "spam")
	delete(events, "report_spam")
	for _, event := range []string{"incident", "incident_over", "decision"} {
		events[event+":spam"], events[event+":report_spam"] = event+":mail", event+":report_mail"
	}
	return map[string]map[string]string{
		"palisade exemption add incident":  codes,
		"palisade policy set on":           codes,
		"palisade incident thresholds set": codes,
		"palisade incident ignore on":      codes,
		"palisade report assign kind":      codes,
		"palisade report confirm kind":     codes,
		"palisade notify rules set events": events,
		"palisade status ignore":           codes,
		"palisade host invite role":        {"entry": "front", "app": "back"},
	}
}

// acceptValueAliases makes the flags and arguments of valueAliases translate their values. docs/reference/glossary.md lists all aliases.
func acceptValueAliases(k *kong.Kong) error {
	aliases := valueAliases()
	for _, n := range k.Model.Leaves(false) {
		path := help.PathOf(n.Parent) + " " + cmp.Or(n.Tag.Get("edits"), n.Name) // an edit takes the same values as its set
		for _, arg := range n.Positional {
			acceptAliases(arg, aliases[path+" "+arg.Name])
		}
		for _, f := range n.Flags {
			acceptAliases(f.Value, aliases[path+" "+f.Name])
		}
	}
	return nil
}

// codeInValue matches the parts of values such as "brute_force=500" and "incident:brute_force".
var codeInValue = regexp.MustCompile(`[^:=]+`)

// acceptAliases makes a string value, or a list of strings, translate aliases while it is parsed.
func acceptAliases(v *kong.Value, aliases map[string]string) {
	if aliases == nil {
		return
	}
	translate := func(text reflect.Value) {
		byParts := codeInValue.ReplaceAllStringFunc(text.String(), func(code string) string { return cmp.Or(aliases[code], code) })
		text.SetString(cmp.Or(aliases[text.String()], byParts))
	}
	mapper := v.Mapper
	v.Mapper = kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
		if err := mapper.Decode(ctx, target); err != nil {
			return err
		}
		if target.Kind() == reflect.String {
			translate(target)
			return nil
		}
		for i := range target.Len() {
			translate(target.Index(i))
		}
		return nil
	})
}

// standardHeadings returns the headings of a table for people. CSV keeps the declared ones, because programs select columns by them.
func standardHeadings(declared []string) []string {
	standard := map[string]string{
		"SCOPE": "ROLE", "GUARDED": "PROTECTED", "CEILING": "THRESHOLD", "ANSWER": "RESPONSE", "HEARD": "LAST CONTACT",
		"FRONTS": "ENTRY HOSTS", "BACKS": "REPLICAS", "PLACE": "PLACEMENT", "LINK": "CONNECTION",
	}
	headings := make([]string, len(declared))
	for i, h := range declared {
		headings[i] = cmp.Or(standard[h], h)
	}
	return headings
}
