package language

import (
	"cmp"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// ForAccount returns the texts in an account's language, or in the hoster's default if the account has none.
func ForAccount(view *fsm.View, account string) Texts {
	site, _ := Sites.Get(view, SiteID)
	return For(view, cmp.Or(shared.ProfileOf(view, account).Language, site.Language))
}

// ChangedBy reports whether an event may change what ForAccount returns.
func ChangedBy(e *fsm.Event) bool {
	return kindText.ChangedBy(e) || Sites.ChangedBy(e) || shared.Profiles.ChangedBy(e)
}
