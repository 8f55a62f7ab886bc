package sealed

import "github.com/palisade/palisade/fsm"

// The keys that package cluster seals, under pki.AuthorityPurpose and pki.GossipPurpose.
var (
	CAKeys = Declare(Kind{Name: "authority", Title: "CA and node certificates", RenewsItself: true,
		Find: func(view *fsm.View, found func(string, []byte)) {
			if f, ok := view.Fleet(); ok {
				for _, ca := range f.CAs {
					found(ca.ID, ca.SealedKey)
				}
			}
		}})
	GossipKeys = Declare(Kind{Name: "gossip key", Title: "gossip key", RenewsItself: true,
		Find: func(view *fsm.View, found func(string, []byte)) {
			if f, ok := view.Fleet(); ok {
				for _, key := range f.GossipKeys {
					found(key.ID, key.SealedKey)
				}
			}
		}})
)
