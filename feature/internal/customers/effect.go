package customers

import (
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// Effect says in a sentence what a block does. It does not name the senders of a filter.
func Effect(t Texts, b *fsm.Block) (text string) {
	e, _ := api.EffectOf(b)
	switch b.Shape() {
	case fsm.ShapeDrop, fsm.ShapeReject, fsm.ShapeRedirect:
		text = t.Text("effect_cut_" + e.Direction)
	case fsm.ShapeNewOnly:
		text = t.Text("effect_new_only")
	case fsm.ShapePorts, fsm.ShapePublicPorts:
		key, list := portsText(t, "effect", e.Direction, e.Ports)
		text = t.Text(key, "ports", list)
	case fsm.ShapeLimit, fsm.ShapePublicLimit:
		text = t.Text("effect_limit_"+e.Direction, "rate", rateText(t, b.Rate))
	case fsm.ShapeGate:
		text = t.Text("effect_gate")
	case fsm.ShapeKeepOut:
		text = t.Text("effect_from")
	case fsm.ShapeKeepOutNew:
		text = t.Text("effect_from_new")
	case fsm.ShapeKeepOutPorts:
		text = t.Text("effect_from_ports", "ports", portList(t, e.Ports, true))
	case fsm.ShapeAllowOnly:
		text = t.Text("effect_except_from", "ports", portList(t, e.Ports, true))
	}
	if b.SparesPrivateTraffic() {
		text += " " + t.Text("effect_public")
	}
	return text
}

// rateText writes a rate as providers advertise it, such as 2.5 Mbit/s.
func rateText(t Texts, r fsm.Rate) string {
	if r.Bits == 0 {
		return t.Text("rate_packets", "count", strconv.FormatUint(r.Packets, 10))
	}
	key, unit := "rate_kbit", 1e3
	switch {
	case r.Bits >= 1e9:
		key, unit = "rate_gbit", 1e9
	case r.Bits >= 1e6:
		key, unit = "rate_mbit", 1e6
	}
	number := strconv.FormatFloat(float64(r.Bits)/unit, 'f', -1, 64)
	return t.Text(key, "count", strings.Replace(number, ".", t.Text("decimal_point"), 1))
}

// portsText returns the key of a text about closed ports, such as effect_ports_out or effect_mail_out, and the list for its placeholder.
func portsText(t Texts, prefix, direction string, ports []wire.Port) (key, list string) {
	key = prefix + "_ports_" + direction
	aboutMail := prefix + "_mail_" + direction
	onlyMail := !slices.ContainsFunc(ports, func(p wire.Port) bool { return serviceOn(p) != smtp })
	if onlyMail && t.Replaces(aboutMail, key) {
		return aboutMail, portList(t, ports, false)
	}
	return key, portList(t, ports, true)
}

// portList writes ports as in "TCP 22 (SSH), 8000–8080, ICMP".
func portList(t Texts, ports []wire.Port, withServices bool) string {
	var items []string
	var previous wire.Port
	for _, p := range ports {
		var words []string
		if _, err := strconv.Atoi(p.Protocol); err == nil {
			words = append(words, t.Text("ip_protocol", "number", p.Protocol))
		} else if p.Protocol != previous.Protocol || p.From == 0 {
			words = append(words, strings.Replace(strings.ToUpper(p.Protocol), "V6", "v6", 1))
		}
		if p.To > p.From {
			words = append(words, strconv.Itoa(p.From)+"–"+strconv.Itoa(p.To))
		} else if p.From > 0 {
			words = append(words, strconv.Itoa(p.From))
		}
		if name := serviceOn(p); withServices && name != "" {
			words = append(words, "("+name+")")
		}
		items, previous = append(items, strings.Join(words, " ")), p
	}
	return strings.Join(items, ", ")
}

const smtp = "SMTP"

// serviceOn names the service of a well-known port, or returns "".
func serviceOn(p wire.Port) string {
	switch p.String() {
	case "tcp/25", "tcp/465", "tcp/587":
		return smtp
	case "tcp/22":
		return "SSH"
	case "tcp/3389":
		return "RDP"
	case "tcp/80":
		return "HTTP"
	case "tcp/443":
		return "HTTPS"
	case "tcp/53", "udp/53":
		return "DNS"
	}
	return ""
}
