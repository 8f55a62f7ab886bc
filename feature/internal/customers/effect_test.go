package customers

import (
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func closing(direction fsm.Direction, ports ...fsm.PortRange) *fsm.Block {
	return &fsm.Block{Terms: fsm.Terms{Kind: fsm.Ports, Direction: direction, Ports: ports}}
}

func tcp(port uint16) fsm.PortRange { return fsm.PortRange{Protocol: 6, First: port, Last: port} }

func TestEffectsAreInTheCustomersWords(t *testing.T) {
	limit := func(r fsm.Rate) *fsm.Block {
		return &fsm.Block{Terms: fsm.Terms{Kind: fsm.Limit, Direction: fsm.Both, Rate: r}}
	}
	for _, c := range []struct {
		block     *fsm.Block
		tag, want string
	}{
		{limit(fsm.Rate{Bits: 10e6}), "en", "Traffic is limited to 10 Mbit/s."},
		{limit(fsm.Rate{Bits: 1e6}), "en", "Traffic is limited to 1 Mbit/s."},
		{limit(fsm.Rate{Bits: 512e3}), "en", "Traffic is limited to 512 kbit/s."},
		{limit(fsm.Rate{Bits: 2.5e9}), "de", "Der Datenverkehr wird auf 2,5 Gbit/s begrenzt."},
		{limit(fsm.Rate{Bits: 10e6}), "ru", "Скорость трафика ограничена до 10 Мбит/с."},
		{limit(fsm.Rate{Packets: 500}), "en", "Traffic is limited to 500 packets per second."},
		{&fsm.Block{Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.Out, NewOnly: true}}, "en", "New outgoing connections are blocked."},
		{closing(fsm.Out, tcp(25)), "en", "Outgoing mail is blocked (TCP 25)."},
		{closing(fsm.Out, tcp(25), tcp(465), tcp(587)), "de", "Der Versand von E-Mails ist gesperrt (TCP 25, 465, 587)."},
		{closing(fsm.In, tcp(25)), "ru", "Входящая почта заблокирована (TCP 25)."},
		{closing(fsm.Out, tcp(22), tcp(25), tcp(8080)), "en", "These outgoing ports are closed: TCP 22 (SSH), 25 (SMTP), 8080."},
		{closing(fsm.Both, fsm.PortRange{Protocol: 6, First: 25, Last: 30}), "en", "These ports are closed: TCP 25–30."},
		{closing(fsm.Both, fsm.PortRange{Protocol: 17, First: 25, Last: 25}, fsm.PortRange{Protocol: 17}),
			"en", "These ports are closed: UDP 25, UDP."},
		{closing(fsm.In, fsm.PortRange{Protocol: 58}, fsm.PortRange{Protocol: 99}),
			"en", "These incoming ports are closed: ICMPv6, IP protocol 99."},
	} {
		if got := Effect(language.For(nil, c.tag), c.block); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestAHostersTextAboutPortsAlsoAppliesToMail(t *testing.T) {
	s := fsmtest.New(t)
	for tag, file := range map[string]string{
		"en": "effect_ports_out = 'Closed: {ports}'",
		"fr": "language_name = 'Français'\neffect_ports_out = 'Ports fermés : {ports}'",
		"pt": "language_name = 'Português'\neffect_ports_out = 'Portas: {ports}'\neffect_mail_out = 'E-mail: {ports}'",
	} {
		ops, err := language.Load(s.View(), tag, file)
		if err != nil {
			t.Fatal(err)
		}
		for _, op := range ops {
			s.Apply(op)
		}
	}
	for tag, want := range map[string]string{
		"en": "Closed: TCP 25 (SMTP)", "fr-ca": "Ports fermés : TCP 25 (SMTP)", "pt": "E-mail: TCP 25",
		"de": "Der Versand von E-Mails ist gesperrt (TCP 25).",
	} {
		if got := Effect(language.For(s.View(), tag), closing(fsm.Out, tcp(25))); got != want {
			t.Errorf("%s: got %q, want %q", tag, got, want)
		}
	}
}

func TestTheCustomersTextForEveryForm(t *testing.T) {
	for _, tag := range []string{"en", "ru"} {
		texts := language.For(nil, tag)
		fsmtest.Golden(t, "effects_"+tag, fsmtest.TextTable(t, func(f fsmtest.Form) string { return Effect(texts, f.Block) }))
	}
}
