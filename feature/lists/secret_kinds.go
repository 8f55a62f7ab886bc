package lists

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/sealed"
)

// The kinds of sealed secrets.
var (
	secretKind = sealed.Declare(sealed.Kind{
		Name: "list source", Title: "credentials in URLs of feeds", Advice: "Get new ones, then: palisade list source",
		Find: inFeeds(func(s *fsm.ListSource) string { return s.Sealed }),
	})
	headerKind = sealed.Declare(sealed.Kind{
		Name: "list header", Title: "secret headers of feeds", Advice: "Get a new API key, then: palisade list source",
		Find: inFeeds(func(s *fsm.ListSource) string { return s.SealedHeader }),
	})
)

func inFeeds(field func(*fsm.ListSource) string) func(*fsm.View, func(string, []byte)) {
	return func(view *fsm.View, found func(string, []byte)) {
		for l := range view.Lists("") {
			found(l.Name, []byte(field(&l.Source)))
		}
	}
}
