package notify

import (
	"slices"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func confirmedOnlyByStaff(i *incident.Incident) bool {
	return i.Case != nil && i.Case.ConfirmedBy != "" && i.Case.Check != incident.Confirmed
}

// setEnd fills in why an incident has ended, and whether its block is still on.
func (e *Occurrence) setEnd(view *fsm.View, i *incident.Incident) {
	e.EndReason = i.EndReason
	accepted := i.EndReason == incident.EndExpected || i.EndReason == incident.EndThreshold
	response, _ := shared.Responses.Get(view, e.Incident)
	if accepted && len(response.Blocks) > 0 || view.WatchOnly() { // the policy is about to lift them, or they drop nothing
		return
	}
	ids := shared.ActiveBlocksOf(view, e.Incident)
	if e.Blocked = len(ids) > 0; !e.Blocked {
		return
	}
	secrets := customers.ReadSecrets(view)
	e.secretBlock = !slices.ContainsFunc(ids, func(id string) bool {
		b, _ := view.Block(id)
		return !b.IsFilter() && secrets.Of(b, e.Owner) != customers.Confidential
	})
}

// ending returns the clauses that follow the end of an incident, or "".
func (w words) ending(e *Occurrence) (text string) {
	if why := w["end "+string(e.EndReason)]; why != "" {
		text = "; " + why
	}
	if e.Type == incidentOver && e.Blocked {
		text += ". " + w["still blocked"]
	}
	return text
}

func englishEndings() words {
	out := words{"still blocked": "Its block is still on", "owner still blocked": "Its restriction is still in force."}
	for reason := range russianReasons() {
		out["end "+string(reason)] = reason.Text()
	}
	return out
}

func russianEndings() words {
	out := words{"still blocked": "Блокировка ещё действует", "owner still blocked": "Ограничение пока остаётся в силе."}
	for reason, text := range russianReasons() {
		out["end "+string(reason)] = text
	}
	return out
}

func russianReasons() map[incident.EndReason]string {
	return map[incident.EndReason]string{
		incident.EndQuiet:        "трафик держался ниже порога",
		incident.EndExpected:     "трафик отмечен как ожидаемый",
		incident.EndThreshold:    "порог подняли выше пика или отключили",
		incident.EndPortClosed:   "ВМ продолжает попытки, но порт 25 закрыт для всех ВМ",
		incident.EndVMStopped:    "ВМ остановлена",
		incident.EndVMGone:       "ВМ удалена или сменила владельца",
		incident.EndPeriodOver:   "начался новый период",
		incident.EndQuotaReset:   "квота сброшена",
		incident.EndQuotaChanged: "квота изменена или удалена",
		incident.EndQuotaUsed:    "остаток квоты исчерпан",
		incident.EndClosed:       "дело закрыл сотрудник",
		incident.EndUnconfirmed:  "за неделю его никто не подтвердил",
	}
}
