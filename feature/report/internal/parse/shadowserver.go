package parse

import "regexp"

// Shadowserver's tables are in UTC, but do not say so. CERTs pass them on, so they are also recognized by their subject and file name.
// Forging these gains nothing, because a sender can state any zone anyway.
var (
	shadowserverSender = regexp.MustCompile(`(?i)[@.]shadowserver\.org>?\s*$`)
	shadowserverTitle  = regexp.MustCompile(`(?i)\bshadowserver\b|\b20\d\d-\d\d-\d\d-(?:scan6?|event[46])_\w+-\S+\.csv`)
)

func utc() zone { return zone{written: true, known: true} }
