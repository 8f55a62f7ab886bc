package report

import "github.com/palisade/palisade/internal/state/objects"

var kindSettings = objects.Declare(objects.Spec[reportSettings]{Name: "report-settings", Feature: "report"})
