package response

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var (
	kindPolicy   = objects.Extend[Policy](shared.Policies)
	kindResponse = objects.Extend[Response](shared.Responses)
)
