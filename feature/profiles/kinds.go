package profiles

import (
	"time"

	"github.com/palisade/palisade/internal/objects"
	"github.com/palisade/palisade/internal/objects/shared"
)

// profile is a shared.Profile with the origin of its values.
type profile struct {
	shared.Profile
	SetByStaff []string  `json:"set_by_staff,omitempty"` // the fields that billing must not overwrite
	SentBy     string    `json:"sent_by,omitempty"`      // the billing system that maintains the other fields
	Changed    []string  `json:"changed,omitempty"`      // the fields that the last write changed, for the audit log
	EraseAt    time.Time `json:"erase_at,omitzero"`      // set while the account is unused
}

var kindProfile = objects.Extend[profile](shared.Profiles)
