package feature

import "github.com/palisade/palisade/internal/state/objects"

var namedServers = objects.Declare(objects.Spec[namedServer]{Name: KindServer})
