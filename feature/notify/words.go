package notify

import (
	"maps"

	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/internal/kinds"
)

func english() words {
	out := words{
		incidentBegun: "{kind}: VM {target} on {node}, up to {peak} {unit}",
		incidentOver:  "over: {kind}, VM {target} on {node}, up to {peak} {unit}",
		decision:      "policy {policy} waits for you: palisade answer accept {incident} (or decline){link} ({kind}, VM {target})",

		"incident case":        "{kind}: VM {target}; {check}",
		"incident_over case":   "closed: {kind}, VM {target}",
		"check counted":        "confirmed: {peak} {unit}",
		"check confirmed":      "confirmed",
		"check not_seen":       "its node has not seen it",
		"check not_measurable": "counts can't decide it",
		"deadline":             ". Unless it stops, the VM will be restricted at {starts}",
		incidentFixed:          "the customer says that he has fixed it: {kind}, {target}",
		"page":                 "Your page says what is restricted, and what to do: {link}",

		"incident account":      "{kind}: {target}, {peak} {unit}",
		"incident_over account": "over: {kind}, {target}, {peak} {unit}",
		"decision account":      "policy {policy} waits for you: palisade answer accept {incident} (or decline){link} ({kind}, {target})",

		blockSet:     "{target} blocked by {by}: {kind}",
		blockStarted: "{target} blocked as agreed: {kind}",
		blockLifted:  "the block for {kind} on {target} was lifted by {by}",
		blockEnded:   "the block for {kind} on {target} ended as agreed",
		unconfirmed:  "the block for {kind} on {target} ended because nobody confirmed it",
		problem:      "problem on {node}: {kind}",
		problemOver:  "no longer a problem on {node}: {kind}",
		test:         "This is a test of Palisade's messages.",
		leaderless:   "the fleet had no leader from {starts} to {ends}. Meanwhile blocks could not be changed, and no messages were sent",

		"your server":         "your server {name}",
		"your account":        "your account {name}",
		"owner incident":      "We have measured {peak} {unit} for {whom}: {kind}.",
		"owner incident_over": "The incident of {whom} is closed: {kind}.",
		"owner planned":       "We will restrict the traffic of {whom} on {time}, as follows.",
		"owner block_set":     "We have restricted the traffic of {whom}.",
		"owner block_started": "The planned restriction of {whom} has begun.",
		"owner block_lifted":  "We have lifted a restriction of {whom}.",
		"owner block_ended":   "A restriction of {whom} has ended.",
		"owner ends":          "The restriction ends on {ends}.",
		"owner others":        "Other restrictions stay in force.",

		"details":    ". {text}", // the text of a node or a policy, which is in English
		"account":    "account",
		"list":       "list",
		"done":       ". Policy {policy} has acted: {done}",
		"former":     "{owner}, who no longer has it",
		"starts":     ", from {starts}",
		"ends":       ", until {ends}",
		"text":       ". {text}",
		"blocked":    "; other blocks still cut it off",
		"restricted": "; other blocks stay in force",
		"more":       "and {count} more",

		"many incident": "{count} incidents, first {first}",
		"many decision": "{count} decisions wait, see palisade answer ls; first {first}",
		"many block":    "{count} changes of blocks, first {first}",
		"many problem":  "{count} changes of problems, first {first}",
		"many report":   "{first}",
		"unknown":       "see palisade notify sent",

		"state":      "{at}: traffic {period} {in} to VMs, {out} from them; {vms} VMs on {nodes} nodes, {blocks} blocks",
		"today":      "since midnight",
		"day before": "of the past day",
		"at least":   "at least {amount}",
		"load":       "; highest load {load} on {node} with {cores} cores",
		"overload":   "; {node} is OVERLOADED: load {load} with {cores} cores",
		"normal":     ". Within the norm.",
		"not normal": ". NOT within the norm: {incidents} incidents, {problems} problems",
	}
	maps.Copy(out, customers.English())
	for _, k := range incident.AllKinds() {
		out["kind "+k.ID], out["unit "+k.ID] = k.Name, k.Unit
	}
	return out
}

func russian() words {
	out := words{
		incidentBegun: "{kind}: ВМ {target} на {node}, до {peak} {unit}",
		incidentOver:  "закончилось: {kind}, ВМ {target} на {node}, до {peak} {unit}",
		decision:      "политика {policy} ждёт вас: palisade answer accept {incident} (или decline){link} ({kind}, ВМ {target})",

		"incident case":        "{kind}: ВМ {target}; {check}",
		"incident_over case":   "закрыто: {kind}, ВМ {target}",
		"check counted":        "подтверждено: {peak} {unit}",
		"check confirmed":      "подтверждено",
		"check not_seen":       "узел этого не видел",
		"check not_measurable": "счётчики не дают ответа",
		"deadline":             ". Если это не прекратится, ВМ будет ограничена {starts}",
		incidentFixed:          "клиент сообщает, что всё исправил: {kind}, {target}",
		"page":                 "Что ограничено и что делать, написано на вашей странице: {link}",

		"incident account":      "{kind}: {target}, {peak} {unit}",
		"incident_over account": "закончилось: {kind}, {target}, {peak} {unit}",
		"decision account":      "политика {policy} ждёт вас: palisade answer accept {incident} (или decline){link} ({kind}, {target})",

		blockSet:     "{target}: блокировка, установил {by}, причина: {kind}",
		blockStarted: "{target}: началась запланированная блокировка, причина: {kind}",
		blockLifted:  "{target}: блокировку с причиной «{kind}» снял {by}",
		blockEnded:   "{target}: блокировка с причиной «{kind}» закончилась по сроку",
		unconfirmed:  "{target}: блокировка с причиной «{kind}» закончилась, потому что её никто не подтвердил",
		problem:      "проблема на {node}: {kind}",
		problemOver:  "проблема на {node} устранена: {kind}",
		test:         "Это проверка сообщений Palisade.",
		leaderless:   "у кластера не было лидера с {starts} до {ends}. Блокировки нельзя было менять, сообщения не отправлялись",

		"your server":         "вашего сервера {name}",
		"your account":        "вашего аккаунта {name}",
		"owner incident":      "Мы измерили у {whom} {peak} {unit}: {kind}.",
		"owner incident_over": "Инцидент у {whom} закрыт: {kind}.",
		"owner planned":       "{time} мы ограничим трафик {whom} следующим образом.",
		"owner block_set":     "Мы ограничили трафик {whom}.",
		"owner block_started": "Началось запланированное ограничение {whom}.",
		"owner block_lifted":  "Мы сняли ограничение с {whom}.",
		"owner block_ended":   "Ограничение {whom} закончилось.",
		"owner ends":          "Ограничение закончится {ends}.",
		"owner others":        "Другие ограничения остаются в силе.",

		"details":    ". Подробности: palisade status",
		"account":    "клиент",
		"list":       "список",
		"done":       ". Политика {policy} уже действует: {done}",
		"former":     "{owner}, больше не владелец",
		"starts":     ", с {starts}",
		"ends":       ", до {ends}",
		"text":       ". {text}",
		"blocked":    "; она остаётся отключённой из-за других блокировок",
		"restricted": "; остаются другие блокировки",
		"more":       "и ещё {count}",

		"many incident": "инцидентов: {count}, первый: {first}",
		"many decision": "ждут решения: {count}, список: palisade answer ls; первое: {first}",
		"many block":    "изменений блокировок: {count}, первое: {first}",
		"many problem":  "изменений в проблемах: {count}, первое: {first}",
		"many report":   "{first}",
		"unknown":       "подробности: palisade notify sent",

		"state":      "{at}: трафик {period}: {in} к ВМ, {out} от них; ВМ: {vms}, узлов: {nodes}, блокировок: {blocks}",
		"today":      "с полуночи",
		"day before": "за сутки",
		"at least":   "не менее {amount}",
		"load":       "; наибольшая нагрузка {load} на {node}, ядер: {cores}",
		"overload":   "; {node} ПЕРЕГРУЖЕН: нагрузка {load}, ядер: {cores}",
		"normal":     ". В пределах нормы.",
		"not normal": ". НЕ в норме: инцидентов: {incidents}, проблем: {problems}",

		"kind quota":       "квота трафика исчерпана",
		"kind traffic":     "слишком много трафика",
		"kind unpaid":      "неоплата",
		"kind abuse":       "злоупотребление",
		"kind attack":      "атака",
		"kind maintenance": "работы",
		"kind legal":       "требование закона",
		"kind manual":      "вручную",

		"unit B": "Б", "unit kB": "кБ", "unit MB": "МБ", "unit GB": "ГБ", "unit TB": "ТБ",
	}
	maps.Copy(out, kinds.Russian())
	maps.Copy(out, customers.Russian())
	for code, name := range russianProblems() {
		out["kind "+code] = name
	}
	return out
}
