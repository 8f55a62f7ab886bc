package successor

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var (
	kindFormer = objects.Extend[former](shared.Successions)
	kindFollow = objects.Declare(objects.Spec[Follow]{Name: "successor_follow", Feature: "successor"})
)
