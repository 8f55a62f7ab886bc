// Package allvms enforces blocks on all VMs, such as port 25 closed for everybody, and keeps the exceptions from them. See
// docs/guides/blocks.md.
package allvms

import (
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/httpapi/api"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{
		Name: "allvms", Subcommands: map[string]any{"block": &commands{}}, Describe: describe,
		New: func(feature.Node) feature.Parts {
			return feature.Parts{
				Restrictions: []restrict.Any{newRestriction()},
				Routes:       routes(),
				VMDetail:     api.Detail(detail),
			}
		},
	}
}
