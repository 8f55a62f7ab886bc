package api

import "github.com/palisade/palisade/internal/objects"

// kindDownload records the last download of each sort of data. Its ids are "backup", "audit" and "debug". The audit has each version of
// these objects, and so every download.
var kindDownload = objects.Declare(objects.Spec[download]{Name: "download"})
