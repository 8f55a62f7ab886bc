package bans

// Filter is the parameter "ban" of the API's lists: "true" selects only bans, "false" everything else, and "" both.
type Filter string

// Selects reports whether an item belongs in the list.
func (f Filter) Selects(isBan bool) bool { return f == "" || isBan == (f == "true") }
