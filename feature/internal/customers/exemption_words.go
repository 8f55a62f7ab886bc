package customers

import (
	"cmp"

	"github.com/palisade/palisade/httpapi/wire"
)

// ExemptFrom completes the phrase "an exemption from".
func ExemptFrom(t Texts, e *wire.Exemption) string {
	c, on := &e.From, cmp.Or(e.From.On, &wire.Target{})
	fill := func(key, name string) string { return t.Text("from_"+key, "name", name) }
	switch {
	case e.Source == "do_not_block_until":
		return t.Text("from_new")
	case c.Block != "":
		return fill("block", c.Block)
	case c.Bans:
		return t.Text("from_bans")
	case c.Rate > 0 || c.Remote != "":
		return fill("limited_incident", cmp.Or(t.Text("kind_"+c.Incident), c.Incident))
	case c.Incident != "":
		return fill("incident", cmp.Or(t.Text("kind_"+c.Incident), c.Incident))
	case len(c.Ports) > 0:
		key, list := portsText(t, "from", cmp.Or(c.Direction, "both"), c.Ports)
		return t.Text(key, "name", list)
	case on.AllVMs:
		return t.Text("from_limits")
	case on.List != "":
		return fill("list", on.List)
	case c.Reason != "":
		return cmp.Or(t.Text("from_reason_"+c.Reason), fill("custom", c.Reason))
	}
	return t.Text("from_hidden")
}
