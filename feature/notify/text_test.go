package notify

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
)

// Names and notes are written by customers and other programs.
func TestTextFromElsewhereStaysText(t *testing.T) {
	b := newBed(t)
	b.RunVM("101", "Магазин \"Ромашка\" {by} <b>'; DROP", "n1", "192.0.2.7")
	block := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "101"}, Reason: "abuse", Note: "one\nBcc: all@example.com\n\n.\nQUIT"}).Block
	e := new(finder).ofBlock(b.View(), block, fsm.EventBlockAdded)
	m := &Message{Topic: "block", Count: 1, Events: []Occurrence{*e}}
	subject, text := write(m, &Recipient{Channel: channel.Email, Language: "ru", TimeZone: "Europe/Moscow"})
	want := "Магазин \"Ромашка\" {by} <b>'; DROP: ограничение трафика. Блокировка установлена узлом n1 (причина: злоупотребление). " +
		"Заметка: one Bcc: all@example.com  . QUIT"
	if subject != want || strings.Count(text, "\n") != 1 || !strings.HasSuffix(text, "MSK  "+want+"\n") {
		t.Errorf("the subject is %q\nwant %q\nthe text is %q", subject, want, text)
	}
}

// TestALiftSaysThatOthersStay: whoever has paid is told that a block for abuse still cuts off the VM.
func TestALiftSaysThatOthersStay(t *testing.T) {
	b := newBed(t)
	b.RunVM("101", "shop", "n1", "192.0.2.7")
	b.Apply(fsm.DeclareVM{ID: "101", Owner: "acct"})
	for _, target := range []fsm.Target{{VM: "101"}, {Account: "acct"}, {Prefix: netip.MustParsePrefix("192.0.2.0/29")}} {
		paid := b.Apply(fsm.AddBlock{Target: target, Reason: "unpaid"}).Block
		abuse := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "101"}, Reason: "abuse"}).Block
		for _, end := range []struct {
			id     string
			others bool
		}{{paid.ID, true}, {abuse.ID, false}} {
			lifted := b.Apply(fsm.LiftBlock{ID: end.id}).Block
			if e := new(finder).ofBlock(b.View(), lifted, fsm.EventBlockLifted); e.Blocked != end.others {
				t.Errorf("%s: after the lift of %s, others stay: %t", target, lifted.Reason, e.Blocked)
			}
		}
	}
}

func TestACustomerLearnsWhatStaysClosedForAll(t *testing.T) {
	b := newBed(t)
	b.RunVM("101", "shop", "n1", "192.0.2.7")
	b.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true},
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}})
	lifted := b.Apply(fsm.LiftBlock{ID: b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "101"}}).Block.ID}).Block
	e := new(finder).ofBlock(b.View(), lifted, fsm.EventBlockLifted)
	e.facts = factsOf(b.View(), e)
	if got := english().toCustomer(e, time.UTC); !strings.Contains(got, "all our customers stays in force") {
		t.Error(got)
	}
}

func TestAmountsAreRounded(t *testing.T) {
	for n, want := range map[uint64]string{999: "999 B", 1500: "1.5 kB", 999_400: "999 kB", 999_700: "1 MB"} {
		if got := english().bytes(n); got != want {
			t.Errorf("%d is written as %s, want %s", n, got, want)
		}
	}
}

func TestTextsOfEvents(t *testing.T) {
	at := time.Date(2026, 12, 21, 13, 0, 0, 0, time.UTC)
	state := &FleetState{Since: at.Add(-13 * time.Hour), In: 1_500_000_000, Out: 999, Busiest: "n2", Load: 3.14, Cores: 8, Nodes: 3, VMs: 60,
		Blocks: 2, Normal: true}
	sick := *state
	sick.Normal, sick.Incidents, sick.Problems, sick.First = false, 1, 2, "n2 disk_full"
	for _, c := range []struct {
		en, ru string
		event  Occurrence
	}{
		{"spam: VM shop (acct) on n1, up to 340 connections to mail servers a minute",
			"спам: ВМ shop (acct) на n1, до 340 соединений/мин",
			Occurrence{Type: incidentBegun, Kind: "mail", VM: "101", Name: "shop", Owner: "acct", Node: "n1", Peak: 340.4}},
		{"192.0.2.7 will be restricted on 2026-12-21 13:00 UTC, as planned by ann (reason: unpaid). The block ends on 2026-12-21 14:00 UTC.",
			"192.0.2.7: блокировка запланирована пользователем ann на 2026-12-21 13:00 UTC (причина: неоплата). " +
				"Её действие: ограничение трафика. Блокировка закончится 2026-12-21 14:00 UTC.",
			Occurrence{Type: blockSet, Kind: "unpaid", Target: "192.0.2.7", By: "user:ann", Starts: at, Ends: at.Add(time.Hour)}},
		{"shop was restricted by policy spam (reason: spam). The block is extended while the incident is open.",
			"shop: ограничение трафика. Блокировка установлена политикой spam (причина: спам). Блокировка продлевается, пока инцидент открыт.",
			Occurrence{Type: blockSet, Kind: "abuse", VM: "shop", By: "policy:spam", Ends: at, Text: "incident i1: mass mailing, by policy spam"}},
		{"The block on account acct (unpaid) was lifted by ann.", "клиент acct: блокировка с причиной «неоплата» снята пользователем ann.",
			Occurrence{Type: blockLifted, Kind: "unpaid", Target: "account acct", Owner: "acct", By: "user:ann"}},
		{"The block on shop (unpaid) was lifted by ann. Other blocks stay in force.",
			"shop: блокировка с причиной «неоплата» снята пользователем ann. Остаются другие блокировки.",
			Occurrence{Type: blockLifted, Kind: "unpaid", Target: "101", VM: "101", Name: "shop", By: "user:ann", Blocked: true}},
		{"The block on shop (abuse) ended as planned.", "shop: блокировка с причиной «злоупотребление» закончилась по сроку.",
			Occurrence{Type: blockEnded, Kind: "abuse", Target: "101", VM: "101", Name: "shop", By: fsm.ByDueTime}},
		{"The block on shop (abuse) ended because nobody confirmed it.",
			"shop: блокировка с причиной «злоупотребление» закончилась, потому что её никто не подтвердил.",
			Occurrence{Type: blockEnded, Kind: "abuse", Target: "101", VM: "101", Name: "shop", By: fsm.ByNoConfirmation}},
		{"problem on n1: a disk is nearly full (disk_full). the disk is full",
			"проблема на n1: на диске кончается место (disk_full). Подробности: palisade status",
			Occurrence{Type: problem, Kind: "disk_full", Node: "n1", Text: "the disk is full"}},
		{"2026-12-21 13:00 UTC: traffic since midnight 1.5 GB to VMs, 999 B from them; 60 VMs on 3 nodes, 2 blocks; highest load 3.1 on n2 with 8 cores. All is normal.",
			"2026-12-21 13:00 UTC: трафик с полуночи: 1.5 ГБ к ВМ, 999 Б от них; ВМ: 60, узлов: 3, блокировок: 2; наибольшая нагрузка 3.1 на n2, ядер: 8. В пределах нормы.",
			Occurrence{Type: hourly, At: at, State: state}},
		{"2026-12-21 13:00 UTC: traffic since midnight 1.5 GB to VMs, 999 B from them; 60 VMs on 3 nodes, 2 blocks; highest load 3.1 on n2 with 8 cores. NOT normal: 1 incidents, 2 problems (n2 a disk is nearly full)",
			"2026-12-21 13:00 UTC: трафик с полуночи: 1.5 ГБ к ВМ, 999 Б от них; ВМ: 60, узлов: 3, блокировок: 2; наибольшая нагрузка 3.1 на n2, ядер: 8. НЕ в норме: инцидентов: 1, проблем: 2 (n2 на диске кончается место)",
			Occurrence{Type: daily, At: at, State: &sick}},
		{"2026-12-21 13:00 UTC: traffic since midnight 0 B to VMs, 0 B from them; 5 VMs on 1 nodes, 0 blocks; n1 is OVERLOADED: load 43.0 with 2 cores. NOT normal: 0 incidents, 0 problems",
			"2026-12-21 13:00 UTC: трафик с полуночи: 0 Б к ВМ, 0 Б от них; ВМ: 5, узлов: 1, блокировок: 0; n1 ПЕРЕГРУЖЕН: нагрузка 43.0, ядер: 2. НЕ в норме: инцидентов: 0, проблем: 0",
			Occurrence{Type: hourly, At: at, State: &FleetState{Since: state.Since, Busiest: "n1", Load: 43, Cores: 2, Nodes: 1, VMs: 5}}},
	} {
		for language, want := range map[string]string{"en": c.en, "ru": c.ru} {
			if got := wordsOf(language).sentence(&c.event, time.UTC); got != want {
				t.Errorf("%s %s:\n%s, want\n%s", c.event.Type, language, got, want)
			}
		}
	}
}

// Both languages have the same texts, except for reasons of blocks, which are English words already.
func TestLanguagesAreComplete(t *testing.T) {
	for key, text := range english() {
		if text != "" && russian()[key] == "" {
			t.Errorf("the Russian text %q is missing", key)
		}
	}
	for key := range russian() {
		if english()[key] == "" && !strings.HasPrefix(key, "kind ") && !strings.HasPrefix(key, "unit ") {
			t.Errorf("the English text %q is missing", key)
		}
	}
}

func TestAnIncidentThatBeginsAndEndsIsOne(t *testing.T) {
	m := &Message{Topic: "incident", Count: 2, Events: []Occurrence{
		{Type: incidentBegun, Kind: "mail", Incident: "i1", VM: "101"}, {Type: incidentOver, Kind: "mail", Incident: "i1", VM: "101"},
	}}
	if subject, text := write(m, &Recipient{Channel: channel.Email}); !strings.HasPrefix(subject, "over: spam") ||
		strings.Count(text, "\n") != 2 {
		t.Errorf("the subject is %q, the text %q", subject, text)
	}
	m.Events[1].Incident = "i2"
	if subject, _ := write(m, &Recipient{Channel: channel.Email}); !strings.HasPrefix(subject, "2 incidents") {
		t.Errorf("the subject of two is %q", subject)
	}
}

func TestAnSMSIsShort(t *testing.T) {
	m := &Message{Topic: "block", Count: 300}
	for range listed {
		m.Events = append(m.Events, Occurrence{Type: blockSet, Target: "192.0.2.7", Text: strings.Repeat("я", maxText)})
	}
	_, text := write(m, &Recipient{Channel: channel.SMS, Language: "ru"})
	if n := len([]rune(text)); n > maxSMS || !strings.HasPrefix(text, "изменений блокировок: 300") {
		t.Errorf("%d characters: %s", n, text)
	}
}
