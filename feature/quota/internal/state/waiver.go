package state

import (
	"cmp"

	"github.com/palisade/palisade/fsm"
)

// The values of TrafficWaiver.Waive.
const (
	WaiveUnsolicited = "unsolicited"
	WaiveAttacks     = "attacks"
)

const waiverID = "fleet"

// TrafficWaiver is the fleet's choice of the traffic that customers do not pay for.
type TrafficWaiver struct {
	Waive string `json:"waive" enum:"unsolicited,attacks" doc:"unsolicited: attacks, and unsolicited packets other than TCP at any time. attacks: such packets only during an attack"`
}

// WaiverOf returns the setting, or its default.
func WaiverOf(view *fsm.View) TrafficWaiver {
	w, _ := kindWaiver.Get(view, waiverID)
	return TrafficWaiver{Waive: cmp.Or(w.Waive, WaiveUnsolicited)}
}

// Put returns the op that stores the setting.
func (w TrafficWaiver) Put() fsm.PutObject { return kindWaiver.Put(waiverID, w, nil) }
