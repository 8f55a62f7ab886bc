package wire

import "time"

// ParsedTime is what a typed time means, or why it was not understood.
type ParsedTime struct {
	At       time.Time `json:"at,omitzero" doc:"Absent if there is a problem. A day without a time of day is its first moment"`
	Until    time.Time `json:"until,omitzero" doc:"End of the day, hour or minute that the text names; absent if the text is more exact"`
	Duration string    `json:"duration,omitempty" example:"2d" doc:"If the text is a plain duration, such as 2 days"`
	Seconds  float64   `json:"seconds,omitempty" doc:"Length of that duration"`
	Zoned    bool      `json:"zoned,omitempty" doc:"The result does not depend on the request's zone"`
	Problem  string    `json:"problem,omitempty" doc:"unreadable, ambiguous_date, no_such_date, unknown_zone or clock_change"`
	Detail   string    `json:"detail,omitempty" doc:"The problem and the right form, for people"`
}

// AddressAt is a search for an address with a time. GET /v1/owners says who had the address then.
type AddressAt struct {
	Address string     `json:"address"`
	Text    string     `json:"text" doc:"The rest of the query, which was read as a time"`
	Time    ParsedTime `json:"time"`
}
