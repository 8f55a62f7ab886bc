package api

import (
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// kindDownload records the last download of each sort of data. Its ids are "backup", "audit" and "debug". The audit has each version of
// these objects, and so every download.
var kindDownload = objects.Declare(objects.Spec[download]{Name: fsm.ObjectDownload})

// These kinds have the last recorded request of each operation, by the operation's id. The audit log has every version. Routine requests
// are those of customers, app hosts and tokens with a narrow role, such as the mail server's. Outsiders can cause any number of them, so
// package audit shortens their records first.
var (
	kindRequest        = objects.Declare(objects.Spec[requestRecord]{Name: fsm.ObjectRequest})
	kindRoutineRequest = objects.Declare(objects.Spec[requestRecord]{Name: fsm.ObjectRoutineRequest})
)

// kindRequiredCodes has at most one object.
var kindRequiredCodes = objects.Declare(objects.Spec[requiredCodes]{Name: "required-codes", Limit: 1})

// kindSupportHour has one object for each login, under the shortHash of its actor. All nodes and sessions count in it.
var kindSupportHour = objects.Declare(objects.Spec[supportHour]{
	Name:      "support-hour",
	Lifecycle: objects.Lifecycle{MaxAge: 2 * time.Hour},
})
