package errtext

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"testing"
	"time"
)

func errorOf[T any](_ T, err error) error { return err }

// The errors come from the libraries themselves, so that the test fails if a new version of Go words them differently.
func TestPlain(t *testing.T) {
	type Embedded struct {
		Days uint16 `json:"days"`
	}
	type document struct {
		Embedded
		Rate struct {
			Bits uint64 `json:"bits"`
		} `json:"rate"`
		Names []string `json:"names"`
	}
	decode := func(text string) error { return json.Unmarshal([]byte(text), new(document)) }
	for _, c := range []struct {
		err  error
		want string
	}{
		{fmt.Errorf("node-2: %w; try again", context.DeadlineExceeded), "node-2: no answer came in time; try again"},
		{context.Canceled, "the request was interrupted"},
		{errors.New("rpc error: code = Unavailable desc = connection refused"), "connection refused"},
		{decode(`{"days":70000}`), "days: want a whole number from 0 to 65535"},
		{decode(`{"rate":{"bits":1e30}}`), "rate.bits: want a whole number that is neither negative nor so large"},
		{decode(`{"names":"a"}`), "names: want an array"},
		{json.Unmarshal([]byte(`"7"`), new(bool)), "want true or false"},
		{decode(`{"days":`), "the JSON ends too early"},
		{fmt.Errorf("%w; nothing was changed", decode(`<html>`)), "'<' is out of place; nothing was changed"},
		{decode(`{"days":1 "rate"}`), `'"' is out of place`},
		{decode(`{} {}`), `'{' is out of place`},
		{errorOf(strconv.Atoi("x")), `"x" is not a valid number`},
		{errorOf(strconv.ParseUint("300", 10, 8)), `"300" is out of range`},
		{errorOf(time.Parse(time.RFC3339, "soon")), `"soon" is not a time such as 2027-01-31T09:00:00Z`},
		{errorOf(netip.ParsePrefix("1.2.3/8")), `"1.2.3" is not an address: IPv4 address too short`},
		{errors.New(`there is no list "json"`), `there is no list "json"`},
	} {
		if got := Plain(c.err.Error()); got != c.want {
			t.Errorf("%s\ngot  %s\nwant %s", c.err, got, c.want)
		}
	}
}
