package notify

import "maps"

// ofProtection returns the words about a gate or a filter, which call it neither a block nor a restriction.
func (w words) ofProtection() words {
	out := maps.Clone(w)
	if w["language"] == "ru" {
		maps.Copy(out, russianProtection())
	} else {
		maps.Copy(out, englishProtection())
	}
	return out
}

func englishProtection() words {
	return words{
		blockStarted:    "The planned protection of {target} has begun (reason: {kind}).",
		blockLifted:     "The protection of {target} ({kind}) was turned off by {by}.",
		blockEnded:      "The protection of {target} ({kind}) ended as planned.",
		unconfirmed:     "The protection of {target} ({kind}) ended because nobody confirmed it.",
		"ends":          "The protection ends on {ends}.",
		"returns":       "The protection returns on {starts}.",
		"extended":      "The protection is extended while the incident is open.",
		"still blocked": "Its protection is still on",

		"owner planned":       "We will turn on extra protection for {whom} on {time}, as follows.",
		"owner block_set":     "We have turned on extra protection for {whom}.",
		"owner block_started": "The planned protection of {whom} has begun.",
		"owner block_lifted":  "We have turned off the extra protection of {whom}.",
		"owner block_ended":   "The extra protection of {whom} has ended.",
		"owner ends":          "The protection ends on {ends}.",
		"owner returns":       "It returns on {time}.",
		"owner extended":      "The protection lasts at least until the incident is over.",
		"owner others":        "A restriction stays in force.",
		"owner still blocked": "Its protection is still on.",
	}
}

func russianProtection() words {
	return words{
		blockSet:        "{target}: {effect}. Защита включена {by} (причина: {kind}).",
		"block planned": "{target}: защита запланирована {by} на {starts} (причина: {kind}). Её действие: {effect}.",
		blockStarted:    "{target}: включилась запланированная защита (причина: {kind}).",
		blockLifted:     "{target}: защита с причиной «{kind}» выключена {by}.",
		blockEnded:      "{target}: защита с причиной «{kind}» выключилась по сроку.",
		unconfirmed:     "{target}: защита с причиной «{kind}» выключилась, потому что её никто не подтвердил.",
		"ends":          "Защита выключится {ends}.",
		"returns":       "Защита снова включится {starts}.",
		"extended":      "Защита продлевается, пока инцидент открыт.",
		"still blocked": "Защита ещё действует",

		"owner planned":       "{time} мы включим дополнительную защиту {whom}.",
		"owner block_set":     "Мы включили дополнительную защиту {whom}.",
		"owner block_started": "Включилась запланированная защита {whom}.",
		"owner block_lifted":  "Мы выключили дополнительную защиту {whom}.",
		"owner block_ended":   "Дополнительная защита {whom} выключилась.",
		"owner ends":          "Защита выключится {ends}.",
		"owner returns":       "Она снова включится {time}.",
		"owner extended":      "Защита действует как минимум до конца инцидента.",
		"owner others":        "Ограничение остаётся в силе.",
		"owner still blocked": "Защита пока остаётся включённой.",
	}
}
