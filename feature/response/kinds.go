package response

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var (
	kindPolicy = objects.Extend[Policy](shared.Policies)
	kindAnswer = objects.Extend[Answer](shared.Responses)
)
