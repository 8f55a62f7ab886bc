package notify

import (
	"maps"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/internal/kinds"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/problemcodes"
)

func english() words {
	out := words{
		incidentBegun: "{kind}: VM {target} on {node}, up to {peak} {unit}",
		incidentOver:  "over: {kind}, VM {target} on {node}, up to {peak} {unit}",
		decision:      "Policy {policy} waits for your decision on {target}: {kind}",

		"incident case":        "{kind}: VM {target}; {check}",
		"incident_over case":   "closed: {kind}, VM {target}",
		"check counted":        "confirmed: {peak} {unit}",
		"check confirmed":      "confirmed",
		"check not_seen":       "its node has not seen it",
		"check not_measurable": "counts can't decide it",
		"deadline":             ". Unless it stops, the VM will be restricted at {starts}",
		incidentFixed:          "the customer says that they have fixed it: {kind}, {target}",
		"page":                 "Your page says what is restricted, and what to do: {link}",

		"incident account":      "{kind}: {target}, {peak} {unit}",
		"incident_over account": "over: {kind}, {target}, {peak} {unit}",

		blockSet:        "{target} was {effect} by {by} (reason: {kind}).",
		"block planned": "{target} will be {effect} on {starts}, as planned by {by} (reason: {kind}).",
		"block quota":   "{target} is {effect}, because its traffic quota is used up.",
		blockStarted:    "The planned block on {target} has begun (reason: {kind}).",
		blockLifted:     "The block on {target} ({kind}) was lifted by {by}.",
		blockEnded:      "The block on {target} ({kind}) ended as planned.",
		unconfirmed:     "The block on {target} ({kind}) ended because nobody confirmed it.",
		reassigned:      "The block on {target} ({kind}) ended because the address went to another customer.",
		problem:         "problem on {node}: {kind}",
		problemOver:     "no longer a problem on {node}: {kind}",
		test:            "This is a test of Palisade's notifications.",
		leaderless:      "the fleet had no leader from {starts} to {ends}. Meanwhile blocks could not be changed, and no notifications were sent",

		"fleet problem":      "problem in the fleet: {kind}",
		"fleet problem_over": "no longer a problem in the fleet: {kind}",
		"many nodes":         "{count} nodes",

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
		"owner returns":       "It returns on {time}, unless its cause is resolved by then.",
		"owner extended":      "The restriction lasts at least until the incident is over.",
		"owner others":        "Other restrictions stay in force.",
		"owner for all":       "A restriction that applies to all our customers stays in force.",

		exemptionGranted:          "{target} was exempted from {cause} by {by}.",
		exemptionEnding:           "The exemption of {target} from {cause} ends on {ends}.",
		exemptionEnded:            "The exemption of {target} from {cause} has ended.",
		"owner exemption_granted": "We have exempted {whom} from {cause}.",
		"owner exemption_ending":  "The exemption of {whom} from {cause} ends on {ends}.",
		"owner exemption_ended":   "The exemption of {whom} from {cause} has ended.",
		"exempt until":            "The exemption ends on {ends}.",
		"block follows":           "Block {block} will apply from {starts}.",
		"block applies":           "Block {block} applies now.",
		"restriction applies":     "A restriction applies now.",
		"nothing applies":         "This does not bring back any restriction.",
		"its effect":              "Its effect: {effect}",
		volumeFull:                "The volume of the app {target} is {peak} % full. Enlarge it, or delete files.",
		"many volume":             "{count} volumes are nearly full, first: {first}",
		"many exemption":          "{count} notices about exemptions, first: {first}",

		"details":    ". {text}", // the text of a node or a policy, which is in English
		"account":    "account",
		"list":       "list",
		"done":       ". Policy {policy} has acted: {done}",
		"former":     "{owner}, who no longer has it",
		"ends":       "The block ends on {ends}.",
		"returns":    "The block returns on {starts}.",
		"extended":   "The block is extended while the incident is open.",
		"note":       "Note: {text}",
		"text":       ". {text}",
		"blocked":    "Other blocks still apply to all its traffic.",
		"restricted": "Other blocks stay in force.",
		"more":       "and {count} more",
		"by user":    "{name}",
		"by oidc":    "{name}",
		"by unix":    "local user {name}",
		"by unix:0":  "root",
		"by token":   "the program {name}",
		"by policy":  "policy {name}",
		"by node":    "node {name}",
		"by quota":   "its traffic quota",

		"traffic to":           "traffic to",
		"block_ended left":     "The filter on {target} ({kind}) ended because the VM was removed, or went to another customer.",
		"state keep_out":       "closed for {senders}",
		"state keep_out_new":   "closed for new connections from {senders}",
		"state keep_out_ports": "closed on {ports} for {senders}",
		"state allow_only":     "closed on {ports} for all but {senders}",

		"state drop":     "cut off{direction}",
		"state new_only": "kept from opening connections",
		"state reject":   "cut off{direction} with an error for senders",
		"state redirect": "cut off behind a suspension page",
		"state limit":    "slowed down to {rate}{direction}",
		"state ports":    "barred from using {ports}{direction}",
		"state gate":     "protected with a limit on new connections",
		"state unknown":  "restricted",
		"state public":   " on public networks",
		"direction in":   " for incoming traffic",
		"direction out":  " for outgoing traffic",
		"rate megabits":  "Mbit/s",
		"rate packets":   "packets/s",
		"effect started": "Its effect: {effect}.",
		"effect ended":   "Its effect was: {effect}.",

		moveDone:      "A policy has moved {target} to {node} (reason: {kind}). It does not return by itself.",
		moveStillAway: "{target} is still on {node}, where a policy moved it. The attack is over, and the detour through {home} delays its traffic.",
		"move back":   " To bring it back: ",
		"many move":   "{count} notices about moved VMs, first: {first}",

		"many incident": "{count} incidents, first {first}",
		"many decision": "{count} decisions wait, first: {first}",
		"many block":    "{count} changes of blocks, first {first}",
		"many problem":  "{first} (and {count} more)",
		"many report":   "{first}",
		"unknown":       "see palisade notify sent",

		"state":      "{at}: traffic {period} {in} to VMs, {out} from them; {vms} VMs on {nodes} nodes, {blocks} blocks",
		"today":      "since midnight",
		"day before": "of the past day",
		"at least":   "at least {amount}",
		"load":       "; highest load {load} on {node} with {cores} cores",
		"overload":   "; {node} is OVERLOADED: load {load} with {cores} cores",
		"normal":     ". All is normal.",
		"not normal": ". NOT normal: {incidents} incidents, {problems} problems",
	}
	maps.Copy(out, englishEndings())
	maps.Copy(out, customers.English())
	for _, k := range incident.AllKinds() {
		out["kind "+k.ID], out["unit "+k.ID] = language.IncidentName(language.English, k.ID), k.Unit
	}
	for code, p := range problemcodes.All() {
		out["kind "+code] = p.English
	}
	return out
}

func russian() words {
	out := words{
		incidentBegun: "{kind}: ВМ {target} на {node}, до {peak} {unit}",
		incidentOver:  "закончилось: {kind}, ВМ {target} на {node}, до {peak} {unit}",
		decision:      "{target}: политика {policy} ждёт вашего решения, причина: {kind}",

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

		blockSet:        "{target}: {effect}. Блокировка установлена {by} (причина: {kind}).",
		"block planned": "{target}: блокировка запланирована {by} на {starts} (причина: {kind}). Её действие: {effect}.",
		"block quota":   "{target}: {effect}, потому что квота исчерпана.",
		blockStarted:    "{target}: началась запланированная блокировка (причина: {kind}).",
		blockLifted:     "{target}: блокировка с причиной «{kind}» снята {by}.",
		blockEnded:      "{target}: блокировка с причиной «{kind}» закончилась по сроку.",
		unconfirmed:     "{target}: блокировка с причиной «{kind}» закончилась, потому что её никто не подтвердил.",
		reassigned:      "{target}: блокировка с причиной «{kind}» закончилась, потому что адрес перешёл к другому клиенту.",
		problem:         "проблема на {node}: {kind}",
		problemOver:     "проблема на {node} устранена: {kind}",
		test:            "Это проверка уведомлений Palisade.",
		leaderless:      "у кластера не было лидера с {starts} до {ends}. Блокировки нельзя было менять, уведомления не отправлялись",

		"fleet problem":      "проблема в кластере: {kind}",
		"fleet problem_over": "проблема в кластере устранена: {kind}",
		"many nodes":         "узлах ({count})",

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
		"owner returns":       "Оно вернётся {time}, если причина не будет устранена.",
		"owner extended":      "Ограничение действует как минимум до конца инцидента.",
		"owner others":        "Другие ограничения остаются в силе.",
		"owner for all":       "Ограничение, общее для всех наших клиентов, остаётся в силе.",

		exemptionGranted:          "{target}: исключение из {cause} предоставлено {by}.",
		exemptionEnding:           "{target}: исключение из {cause} закончится {ends}.",
		exemptionEnded:            "{target}: исключение из {cause} закончилось.",
		"owner exemption_granted": "Мы сделали для {whom} исключение из {cause}.",
		"owner exemption_ending":  "Для {whom} исключение из {cause} закончится {ends}.",
		"owner exemption_ended":   "Для {whom} закончилось исключение из {cause}.",
		"exempt until":            "Оно действует до {ends}.",
		"block follows":           "С {starts} будет действовать блокировка {block}.",
		"block applies":           "Теперь действует блокировка {block}.",
		"restriction applies":     "Теперь действует ограничение.",
		"nothing applies":         "Никакие ограничения из-за этого не возвращаются.",
		"its effect":              "Что оно означает: {effect}",
		volumeFull:                "Том приложения {target} заполнен на {peak} %. Увеличьте его или удалите файлы.",
		"many volume":             "почти заполненных томов: {count}, первый: {first}",
		"many exemption":          "уведомлений об исключениях: {count}, первое: {first}",

		"details":    ". Подробности: palisade status",
		"account":    "клиент",
		"list":       "список",
		"done":       ". Политика {policy} уже действует: {done}",
		"former":     "{owner}, больше не владелец",
		"ends":       "Блокировка закончится {ends}.",
		"returns":    "Блокировка вернётся {starts}.",
		"extended":   "Блокировка продлевается, пока инцидент открыт.",
		"note":       "Заметка: {text}",
		"text":       ". {text}",
		"blocked":    "Остаются другие блокировки всего трафика.",
		"restricted": "Остаются другие блокировки.",
		"more":       "и ещё {count}",
		"by user":    "пользователем {name}",
		"by oidc":    "пользователем {name}",
		"by unix":    "локальным пользователем {name}",
		"by unix:0":  "пользователем root",
		"by token":   "программой {name}",
		"by policy":  "политикой {name}",
		"by node":    "узлом {name}",
		"by quota":   "квотой трафика",

		"traffic to":           "трафик к",
		"block_ended left":     "{target}: фильтр с причиной «{kind}» снят, потому что машина удалена или перешла к другому клиенту.",
		"state keep_out":       "запрет пакетов от отправителей ({senders})",
		"state keep_out_new":   "запрет новых соединений от отправителей ({senders})",
		"state keep_out_ports": "закрытие портов {ports} для отправителей ({senders})",
		"state allow_only":     "закрытие портов {ports} для всех, кроме указанных ({senders})",

		"state drop":     "отключение от сети{direction}",
		"state new_only": "запрет новых соединений",
		"state reject":   "отключение от сети{direction} с уведомлением отправителей",
		"state redirect": "отключение от сети с заглушкой для посетителей",
		"state limit":    "ограничение скорости до {rate}{direction}",
		"state ports":    "закрытие портов {ports}{direction}",
		"state gate":     "защита от атаки с лимитом новых соединений",
		"state unknown":  "ограничение трафика",
		"state public":   " в публичных сетях",
		"direction in":   " для входящего трафика",
		"direction out":  " для исходящего трафика",
		"rate megabits":  "Мбит/с",
		"rate packets":   "пакетов/с",
		"effect started": "Её действие: {effect}.",
		"effect ended":   "Что отменено: {effect}.",

		moveDone:      "Политика перенесла {target} на {node} (причина: {kind}). Сама ВМ не вернётся.",
		moveStillAway: "{target} всё ещё на {node}, куда её перенесла политика. Атака закончилась, а обход через {home} задерживает трафик.",
		"move back":   " Чтобы вернуть: ",
		"many move":   "уведомлений о переносах ВМ: {count}, первое: {first}",

		"many incident": "инцидентов: {count}, первый: {first}",
		"many decision": "ждут решения: {count}, первое: {first}",
		"many block":    "изменений блокировок: {count}, первое: {first}",
		"many problem":  "{first} (и ещё {count})",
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

		"kind quota":       "квота исчерпана",
		"kind traffic":     "слишком много трафика",
		"kind unpaid":      "неоплата",
		"kind abuse":       "злоупотребление",
		"kind attack":      "атака",
		"kind maintenance": "работы",
		"kind legal":       "требование закона",
		"kind manual":      "вручную",

		"unit B": "Б", "unit kB": "кБ", "unit MB": "МБ", "unit GB": "ГБ", "unit TB": "ТБ", "unit PB": "ПБ",
	}
	maps.Copy(out, russianEndings())
	for _, k := range incident.AllKinds() {
		out["kind "+k.ID] = language.IncidentName("ru", k.ID)
	}
	maps.Copy(out, kinds.Russian())
	maps.Copy(out, customers.Russian())
	for code, p := range problemcodes.All() {
		out["kind "+code] = p.Russian
	}
	return out
}
