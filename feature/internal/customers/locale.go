package customers

import (
	"cmp"
	"net/url"
	"strings"
	"time"
	_ "time/tzdata" // a node may have no time zones installed

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/language"
)

// Voice returns the texts and the time zone with which the hoster writes to an account.
func Voice(view *fsm.View, account string) (language.Texts, *time.Location) {
	site, _ := KindSite.Get(view, Fleet)
	zone, err := time.LoadLocation(site.TimeZone)
	if err != nil { // each time names its zone, so it is still right
		zone = time.UTC
	}
	return language.ForAccount(view, account), zone
}

// PayURL returns where an account pays: the site's payment link, or else the link of the suspension page. It may be empty.
func PayURL(view *fsm.View, account string) string {
	site, _ := KindSite.Get(view, Fleet)
	escaped := strings.ReplaceAll(url.QueryEscape(account), "+", "%20") // right in a path and in a query
	return cmp.Or(strings.ReplaceAll(site.PayURL, "{account}", escaped), view.Settings().RedirectLink)
}
