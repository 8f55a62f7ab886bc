package reminder

import (
	"time"

	"github.com/palisade/palisade/internal/state/objects"
)

type reminder struct {
	Text string    `json:"text" maxLength:"200"`
	Due  time.Time `json:"due"`
}

var reminders = objects.Declare(objects.Spec[reminder]{
	Name:      "reminder",
	Owner:     objects.OwnerInID[reminder],
	Lifecycle: objects.Lifecycle{FollowsReinstall: true, EndsWithVM: true},
	Restore: &objects.Restore[reminder]{
		Title: func(_ string, _ *reminder, o objects.Owner) string { return "the reminder about " + o.String() },
	},
})
