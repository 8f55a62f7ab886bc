package notify

import "github.com/palisade/palisade/feature/incident"

func english() words {
	out := words{
		incidentBegun: "{kind}: VM {target} on {node}, up to {peak} {unit}",
		incidentOver:  "over: {kind}, VM {target} on {node}, up to {peak} {unit}",
		decision:      "policy {policy} waits for you: palisade answer accept {incident} (or decline){link} ({kind}, VM {target})",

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
	for _, k := range incident.Kinds() {
		out["kind "+k.ID], out["unit "+k.ID] = k.Name, k.Unit
	}
	return out
}

func russian() words {
	out := words{
		incidentBegun: "{kind}: ВМ {target} на {node}, до {peak} {unit}",
		incidentOver:  "закончилось: {kind}, ВМ {target} на {node}, до {peak} {unit}",
		decision:      "политика {policy} ждёт вас: palisade answer accept {incident} (или decline){link} ({kind}, ВМ {target})",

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

		"kind reflection":     "отражённая атака",
		"kind syn_flood":      "SYN-флуд",
		"kind fragments":      "флуд фрагментами",
		"kind icmp_flood":     "ICMP-флуд",
		"kind udp_flood":      "UDP-флуд",
		"kind flood_in":       "слишком много пакетов к ней",
		"kind spread_in":      "атака на всю сеть",
		"unit spread_in":      "% от порога",
		"kind volume_in":      "слишком большой трафик к ней",
		"kind volume_out":     "слишком большой трафик от неё",
		"kind mail":           "массовая рассылка почты",
		"kind guessing":       "подбор паролей",
		"kind reflection_out": "используется как отражатель",
		"kind syn_flood_out":  "исходящий SYN-флуд",
		"kind scan":           "сканирование портов",
		"kind fragments_out":  "исходящий флуд фрагментами",
		"kind icmp_flood_out": "исходящий ICMP-флуд",
		"kind udp_flood_out":  "исходящий UDP-флуд",
		"kind flood_out":      "слишком много пакетов от неё",
		"kind traffic_day":    "трафик за день выше предела",
		"kind traffic_month":  "трафик за месяц выше предела",
		"kind quota_near":     "израсходовано 80 % квоты трафика",
		"kind quota_used":     "квота трафика исчерпана",
		"kind quota":          "квота трафика исчерпана",
		"kind traffic":        "слишком много трафика",
		"kind unpaid":         "неоплата",
		"kind abuse":          "злоупотребление",
		"kind attack":         "атака",
		"kind maintenance":    "работы",
		"kind legal":          "требование закона",
		"kind manual":         "вручную",

		"unit reflection": "пакетов/с", "unit syn_flood": "соединений/с", "unit fragments": "пакетов/с", "unit icmp_flood": "пакетов/с",
		"unit udp_flood": "пакетов/с", "unit flood_in": "пакетов/с", "unit volume_in": "Мбит/с", "unit mail": "соединений/мин",
		"unit guessing": "соединений/мин", "unit reflection_out": "пакетов/с", "unit syn_flood_out": "соединений/с", "unit scan": "соединений/с",
		"unit fragments_out": "пакетов/с", "unit icmp_flood_out": "пакетов/с", "unit udp_flood_out": "пакетов/с", "unit flood_out": "пакетов/с",
		"unit volume_out": "Мбит/с", "unit traffic_day": "ГБ за день", "unit traffic_month": "ГБ за месяц",
		"unit quota_near": "ГБ", "unit quota_used": "ГБ",
		"unit B": "Б", "unit kB": "кБ", "unit MB": "МБ", "unit GB": "ГБ", "unit TB": "ТБ",
	}
	for code, name := range russianProblems() {
		out["kind "+code] = name
	}
	return out
}
