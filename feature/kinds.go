package feature

import "github.com/palisade/palisade/internal/objects"

var namedServers = objects.Declare(objects.Spec[namedServer]{Name: KindServer})
