package record

import (
	"testing"

	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestOneNodeCannotShortenTheRecord(t *testing.T) {
	fleet, long, short := apitest.New(t), defaults(), defaults()
	fleet.Form()
	fleet.Admit("n2")
	long.Address, long.Keep.Hours = "db.example.com:3306", 4000
	short.Address, short.Keep.Hours = "/run/mysqld/mysqld.sock", 100
	featuretest.ShareConfig(t, fleet, short.SharedKeys(), "n2")
	if got := short.fleetKeep(fleet.View()); got != (Keep{}) {
		t.Errorf("before the nodes agree, the leader keeps only %+v", got)
	}
	featuretest.ShareConfig(t, fleet, long.SharedKeys())
	featuretest.ShareConfig(t, fleet, short.SharedKeys(), "n2")
	if got := short.fleetKeep(fleet.View()); got != long.Keep {
		t.Errorf("the leader keeps %+v, want %+v", got, long.Keep)
	}
	if got := short.SharedKeys().Differences(long.SharedKeys()); len(got) != 1 || got[0] != "[record] differs in keep_days" {
		t.Errorf("the differences are %q", got)
	}
}
