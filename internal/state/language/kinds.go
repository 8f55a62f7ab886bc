package language

import (
	"strings"

	"github.com/palisade/palisade/internal/state/objects"
)

// storedText is one text of the hoster. A whole language would not fit into one object.
type storedText struct {
	Text string `json:"text"`
}

var kindText = objects.Declare(objects.Spec[storedText]{Name: "customer-text", Limit: 20_000})

// textIndex finds texts by their language, and by their key. No key has the form of a tag.
var textIndex = kindText.Index(func(id string, _ *storedText) []string { return strings.Split(id, ".") })

func textID(tag, key string) string { return tag + "." + key }

// SiteID is the id of the only object of Sites.
const SiteID = "fleet"

// Site has the hoster's settings on which texts depend. Package customers extends it.
type Site struct {
	TimeZone string `json:"time_zone,omitempty"`
	Language string `json:"language,omitempty"`
	PayURL   string `json:"pay_url,omitempty"`
}

// Sites is declared here because the suspension page needs it, and the agent can't import a feature.
var Sites = objects.Declare(objects.Spec[Site]{Name: "customer-site"})
